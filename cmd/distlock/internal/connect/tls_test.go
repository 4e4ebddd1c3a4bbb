package connect

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/certs"
)

func fileWith(t *testing.T, flag, text string) *file {
	f := &file{flag: flag, name: filepath.Join(t.TempDir(), "pem")}
	require.NoError(t, os.WriteFile(f.name, []byte(text), 0o600))
	return f
}

// newPair returns a certificate and its key in PEM format.
func newPair(t *testing.T) (certificate, key string) {
	authority, err := certs.NewAuthority("test")
	require.NoError(t, err)
	issued, err := authority.Issue()
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(issued.PrivateKey)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issued.Certificate[0]})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

func TestADamagedCertificateBesideAGoodOneIsRefused(t *testing.T) {
	good, key := newPair(t)
	lines := slices.Collect(strings.Lines(good))
	for name, damaged := range map[string]string{
		"indented":               "  " + strings.Join(lines, "  ") + "\n",
		"without its end":        strings.Join(lines[:4], ""),
		"without its beginning":  strings.Join(lines[1:], ""),
		"without a line":         strings.Join(slices.Concat(lines[:2], lines[3:]), ""),
		"on one line":            strings.ReplaceAll(good, "\n", " ") + "\n",
		"joined to the next one": strings.TrimSpace(good) + good,
		"in OpenSSL's own form":  strings.ReplaceAll(good, " CERT", " TRUSTED CERT"),
	} {
		for _, text := range []string{good + damaged, good + damaged + good} {
			for _, f := range []files{{authorities: fileWith(t, "cacert", text)}, {certificate: fileWith(t, "cert", key+text)}} {
				_, err := f.readTLS()
				require.ErrorContains(t, err, "cannot be read", name)
				require.Regexp(t, `^--(ca)?cert: .*line \d+ of .*pem`, err.Error(), name)
			}
		}
	}
}

// withNegativeSerial returns an intact certificate that Go does not support.
func withNegativeSerial(t *testing.T, certificate string) string {
	block, _ := pem.Decode([]byte(certificate))
	const serial = 15 // its first byte follows two headers, the version, and its own header
	block.Bytes[serial] = 0x80
	_, err := x509.ParseCertificate(block.Bytes)
	require.ErrorContains(t, err, "negative serial")
	return string(pem.EncodeToMemory(block))
}

func TestABundleMayHaveCommentsKeysAndCertificatesThatGoDoesNotSupport(t *testing.T) {
	good, key := newPair(t)
	for _, other := range []string{
		"subject=CN = test\n\n", key, strings.ReplaceAll(good, "\n", "\r\n"), "\ufeff" + good,
		"# " + strings.ReplaceAll(good, "\n", "\n# ") + "\n", withNegativeSerial(t, good),
	} {
		_, err := files{authorities: fileWith(t, "cacert", good+other+strings.TrimSpace(good))}.readTLS()
		require.NoError(t, err, other)
	}
}

func TestAnErrorInTheKeyNamesTheFlagOfTheKey(t *testing.T) {
	certificate, key := newPair(t)
	_, otherKey := newPair(t)
	lines := slices.Collect(strings.Lines(key))
	for _, bad := range []string{otherKey, strings.Join(lines[:2], ""), strings.Join(slices.Delete(lines, 1, 2), "")} {
		_, err := files{certificate: fileWith(t, "cert", certificate), key: fileWith(t, "cert-key", bad)}.readTLS()
		require.ErrorContains(t, err, "--cert-key: ")
	}
}

func TestAnErrorInTheCertificateDoesNotNameTheFlagOfTheKey(t *testing.T) {
	certificate, key := newPair(t)
	_, err := files{certificate: fileWith(t, "cert", withNegativeSerial(t, certificate)), key: fileWith(t, "cert-key", key)}.readTLS()
	require.ErrorContains(t, err, "--cert: ")
}
