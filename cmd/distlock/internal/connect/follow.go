package connect

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"slices"
	"sync"
)

// A job may outlive its certificate and its password, whose files an agent renews in place. So a run reads those
// files again for each new connection.

// A followed is the content of some files, as it was when it could last be used.
type followed[T any] struct {
	read func() (T, error)
	say  func(text string)

	mu      sync.Mutex
	last    T
	problem string // the latest one that was reported
}

// get returns what the files have now, or else their last good content.
func (f *followed[T]) get() T {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch value, err := f.read(); {
	case err == nil:
		f.last, f.problem = value, ""
	case errors.Is(err, fs.ErrNotExist): // Scripts delete a secret on purpose, once it has been read.
	case err.Error() != f.problem:
		f.problem = err.Error()
		f.say("warning: " + f.problem + "; new connections use its earlier content")
	}
	return f.last
}

// A parsed remembers what the texts of some files gave, also if that was an error. Parsing a large
// bundle or a key for each connection would use up the time of the dial. It compares the texts,
// because a file can be renewed without a change of its size or its time.
type parsed[T any] struct {
	texts []string
	value T
	err   error
}

// of returns the result of parse, which it calls only if the texts differ from the previous ones.
func (p *parsed[T]) of(parse func() (T, error), texts ...string) (T, error) {
	if !slices.Equal(texts, p.texts) {
		p.texts = texts
		p.value, p.err = parse()
	}
	return p.value, p.err
}

// FollowFiles makes each connection of a later Open use the files of [CredentialFlags] as they are at that moment.
// say gets a warning about a file that has become unusable. It must not block.
func (t *Target) FollowFiles(say func(text string)) {
	if t.files.password != nil {
		t.currentPassword = (&followed[string]{read: t.files.readPassword, say: say, last: t.password}).get
	}
	if t.tls == nil {
		return
	}
	// Each is followed by itself, so that a broken file does not hold back the renewal of the other.
	authorities := &followed[*x509.CertPool]{read: t.files.readAuthorities, say: say, last: t.tls.RootCAs}
	certificate := &followed[certificateFunc]{read: t.files.readCertificate, say: say, last: t.tls.GetClientCertificate}
	t.renewTLS = func(config *tls.Config) {
		config.RootCAs, config.GetClientCertificate = authorities.get(), certificate.get()
	}
}
