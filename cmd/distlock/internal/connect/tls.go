package connect

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// maxPEM is the most bytes that a file with certificates or a key may have.
const maxPEM = 4 << 20

// readTLS returns the authorities and the client certificate that the flags name, or nil.
func (f files) readTLS() (config *tls.Config, err error) {
	switch {
	case f.key != nil && f.certificate == nil:
		return nil, errors.New("--cert-key needs --cert, the certificate that belongs to the key")
	case f.authorities == nil && f.certificate == nil:
		return nil, nil
	}
	config = &tls.Config{MinVersion: tls.VersionTLS12}
	if config.RootCAs, err = f.readAuthorities(); err != nil {
		return nil, err
	}
	config.GetClientCertificate, err = f.readCertificate()
	return config, err
}

// readAuthorities returns nil without --cacert.
func (f files) readAuthorities() (*x509.CertPool, error) {
	if f.authorities == nil {
		return nil, nil
	}
	text, err := f.authorities.read(maxPEM)
	if err != nil {
		return nil, err
	}
	return f.authorities.pool.of(func() (*x509.CertPool, error) { return f.parseAuthorities(text) }, text)
}

func (f files) parseAuthorities(text string) (*x509.CertPool, error) {
	text, err := f.authorities.cleanPEM(text)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(text)) {
		return nil, errors.New("--cacert: the file has no certificate in PEM format")
	}
	return pool, nil
}

// A certificateFunc is GetClientCertificate of a tls.Config. Go withholds Config.Certificates from a server that trusts
// other authorities. The server would then report that the certificate is missing.
type certificateFunc = func(*tls.CertificateRequestInfo) (*tls.Certificate, error)

// readCertificate returns nil without --cert.
func (f files) readCertificate() (certificateFunc, error) {
	if f.certificate == nil {
		return nil, nil
	}
	chain, err := f.certificate.read(maxPEM)
	var key string
	if err == nil && f.key != nil {
		key, err = f.key.read(maxPEM)
	}
	if err != nil {
		return nil, err
	}
	return f.certificate.pair.of(func() (certificateFunc, error) { return f.parseCertificate(chain, key) }, chain, key)
}

// parseCertificate ignores keyText without --cert-key.
func (f files) parseCertificate(chainText, keyText string) (certificateFunc, error) {
	chain, err := f.certificate.cleanPEM(chainText)
	key, keyFlag := chain, "--cert"
	if err == nil && f.key != nil {
		keyFlag = "--cert-key"
		key, err = f.key.cleanPEM(keyText)
	}
	switch {
	case err != nil:
		return nil, err
	case !strings.Contains(chain, "BEGIN CERTIFICATE-"):
		return nil, errors.New("--cert: the file has no certificate in PEM format")
	case !strings.Contains(key, "PRIVATE KEY-"):
		return nil, errors.New(keyFlag + ": the file has no private key in PEM format: name the key's file with --cert-key")
	case strings.Contains(key, "BEGIN ENCRYPTED "), strings.Contains(key, "4,ENCRYPTED"):
		return nil, errors.New(keyFlag + ": the private key is encrypted: decrypt it, as with openssl pkey")
	}
	certificate, err := tls.X509KeyPair([]byte(chain), []byte(key))
	if err != nil {
		if isUnsupported(err.Error()) && strings.HasPrefix(err.Error(), "x509:") { // cleanPEM has ruled out other faults of --cert.
			keyFlag = "--cert"
		}
		return nil, errors.New(keyFlag + ": " + strings.TrimPrefix(err.Error(), "tls: "))
	}
	return func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil }, nil
}

// cleanPEM returns a text of the file without byte order marks. It refuses a damaged certificate, and a text that has
// changed and ends inside a block. Go would use the other blocks, and so lack an authority or a part of a chain.
func (f *file) cleanPEM(text string) (string, error) {
	if text != *f.first && endsInBlock(text) {
		return "", errors.New("--" + f.flag + ": the file is incomplete")
	}
	text = strings.ReplaceAll(text, input.ByteOrderMark, "") // files that were joined have several
	if line := firstDamagedCertificate(text); line > 0 {
		return "", fmt.Errorf("--%s: the certificate at line %d of %s cannot be read: "+
			"copy it again, whole and without indentation, or convert it with openssl x509",
			f.flag, line, output.Quote(f.name))
	}
	return text, nil
}

var (
	// certificateBorder matches a line that is meant to begin or end a certificate, unless it is commented out.
	certificateBorder = regexp.MustCompile(`(?m)^[^#\n]*-(BEGIN|END) [A-Z\d ]*CERTIFICATE-.*`)

	// isUnsupported matches the errors for an intact certificate that Go does not use. The bundles of some systems have one.
	isUnsupported = regexp.MustCompile(`negative serial|unsupported`).MatchString
)

// firstDamagedCertificate returns the line of the first certificate in text that cannot be read, or 0. Go would skip that
// certificate in silence, and connections would fail only when a server begins to depend on it.
func firstDamagedCertificate(text string) (line int) {
	for borders := range slices.Chunk(certificateBorder.FindAllStringIndex(text, -1), 2) {
		start, end := borders[0][0], borders[len(borders)-1][1]
		if block, _ := pem.Decode([]byte(text[start:end] + "\n")); block != nil && block.Type == "CERTIFICATE" {
			if _, err := x509.ParseCertificate(block.Bytes); err == nil || isUnsupported(err.Error()) {
				continue
			}
		}
		return 1 + strings.Count(text[:start], "\n")
	}
	return 0
}

func endsInBlock(text string) bool {
	const begin = "-----BEGIN"
	block, rest := pem.Decode([]byte(strings.ReplaceAll(text, input.ByteOrderMark, "")))
	for block != nil {
		block, rest = pem.Decode(rest)
	}
	lastLine := string(rest[bytes.LastIndexByte(rest, '\n')+1:])
	isCutBegin := lastLine != "" && strings.HasPrefix(begin, lastLine)
	return isCutBegin || bytes.Contains(rest, []byte(begin))
}

// secure adds the certificates to the settings that go-redis has made of a URL, if that uses TLS.
func (c credentials) secure(config *tls.Config) {
	if config != nil && c.tls != nil {
		config.RootCAs, config.GetClientCertificate = c.tls.RootCAs, c.tls.GetClientCertificate
	}
}

type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// dialTLS returns a dialer that uses the current certificates, or nil without TLS.
func (c credentials) dialTLS(config *tls.Config, timeout time.Duration) dialer {
	if config == nil {
		return nil
	}
	const goRedisDefault = 5 * time.Second
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		current := config.Clone()
		if c.renewTLS != nil {
			c.renewTLS(current)
		}
		return redis.NewDialer(&redis.Options{TLSConfig: current, DialTimeout: cmp.Or(timeout, goRedisDefault)})(ctx, network, addr)
	}
}

// dialByEitherName returns a dialer for the servers of a Cluster or of Sentinels, or nil without TLS.
// A server's certificate may have the first host of the URL, which is all that go-redis accepts, or
// the server's own address.
func (c credentials) dialByEitherName(config *tls.Config, timeout time.Duration) dialer {
	if config == nil {
		return nil
	}
	nameless := config.Clone()
	nameless.ServerName = ""
	byFirstHost, byAddress := c.dialTLS(config, timeout), c.dialTLS(nameless, timeout)
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := byFirstHost(ctx, network, addr)
		if _, otherName := errors.AsType[x509.HostnameError](err); otherName {
			return byAddress(ctx, network, addr)
		}
		return conn, err
	}
}
