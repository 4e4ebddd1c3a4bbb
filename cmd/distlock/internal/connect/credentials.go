package connect

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// PasswordEnv is the environment variable with the password for URLs that have none.
const PasswordEnv = "DISTLOCK_PASSWORD"

// CredentialFlags returns the flags that name files with a password or certificates.
func CredentialFlags() []cli.Flag {
	file := func(name, usage string) cli.Flag {
		return &cli.StringFlag{Category: Connection, Name: name, Usage: usage, TakesFile: true}
	}
	return []cli.Flag{
		file("password-file", "read the password from `FILE`, for URLs that have none; or set $"+PasswordEnv+" to the password"),
		file("cacert", "trust the CA certificates in the PEM `FILE` instead of the system's"),
		file("cert", "use the client certificate in the PEM `FILE`; the file may also have the private key"),
		file("cert-key", "read the private key of --cert from the PEM `FILE`"),
	}
}

// credentials apply to all URLs of a deployment.
type credentials struct {
	password string      // for URLs without one
	tls      *tls.Config // nil without --cacert and --cert
	files    files

	// These are nil unless the files are followed: see Target.FollowFiles.
	currentPassword func() string
	renewTLS        func(*tls.Config)
}

// files are those of [CredentialFlags]. Each is nil without its flag.
type files struct{ password, authorities, certificate, key *file }

// A file is one that a flag names.
type file struct {
	flag, name string
	first      *string // its text at the start; nil until that is read

	pool parsed[*x509.CertPool]  // of --cacert
	pair parsed[certificateFunc] // of --cert, together with its key
}

func fileOf(cmd *cli.Command, flag string) *file {
	if !cmd.IsSet(flag) {
		return nil
	}
	return &file{flag: flag, name: cmd.String(flag)}
}

func readCredentials(cmd *cli.Command) (c credentials, err error) {
	c.files = files{fileOf(cmd, "password-file"), fileOf(cmd, "cacert"), fileOf(cmd, "cert"), fileOf(cmd, "cert-key")}
	if c.password, err = c.files.readPassword(); err != nil {
		return c, err
	}
	c.tls, err = c.files.readTLS()
	return c, err
}

// lastLineEnds matches the end of a file's last line of text, and any blank lines after it.
var lastLineEnds = regexp.MustCompile(`[\r\n]\s*$`)

// readPassword returns the content of --password-file without lastLineEnds, or else the
// password in the environment, if any.
func (f files) readPassword() (string, error) {
	if f.password == nil {
		return os.Getenv(PasswordEnv), nil
	}
	content, err := f.password.read(64 << 10)
	password := lastLineEnds.ReplaceAllString(content, "")
	if err == nil && password == "" {
		err = errors.New("--password-file: the file is empty")
	}
	return password, err
}

// read returns the current text of the file. It reads a pipe or a device only once: a second read could block, or
// take away the job's input.
func (f *file) read(limit int) (string, error) {
	if info, err := os.Stat(f.name); f.first != nil && err == nil && !info.Mode().IsRegular() {
		return *f.first, nil
	}
	text, err := readFile(f.flag, f.name, limit)
	if f.first == nil {
		f.first = &text
	}
	return text, err
}

// readFile returns the text of the file that a flag names, without a byte order mark.
func readFile(flag, name string, limit int) (string, error) {
	var content strings.Builder
	file, err := os.Open(name)
	if err == nil {
		defer file.Close()
		if info, err := file.Stat(); err == nil { // A run reads the file for each connection.
			content.Grow(int(min(max(info.Size(), 0), int64(limit))))
		}
		_, err = io.Copy(&content, io.LimitReader(file, int64(limit)+1))
	}
	text := content.String()
	switch failed, _ := errors.AsType[*fs.PathError](err); {
	case failed != nil:
		return "", fmt.Errorf("--%s: cannot read %s: %w", flag, describeFile(name), failed.Err)
	case err != nil:
		return "", fmt.Errorf("--%s: %w", flag, err)
	case len(text) > limit:
		return "", fmt.Errorf("--%s: the file has more than %d bytes", flag, limit)
	case strings.HasPrefix(text, "\xff\xfe"), strings.HasPrefix(text, "\xfe\xff"):
		return "", fmt.Errorf("--%s: the file is in UTF-16: save it as UTF-8", flag)
	}
	return strings.TrimPrefix(text, input.ByteOrderMark), nil
}

// describeFile returns name if it is a path in a directory that exists. Any other name may be the
// secret itself.
func describeFile(name string) string {
	dir := filepath.Dir(name)
	if _, err := os.Stat(dir); err != nil || dir == filepath.Dir(dir) {
		return "the file"
	}
	return output.Quote(name)
}
