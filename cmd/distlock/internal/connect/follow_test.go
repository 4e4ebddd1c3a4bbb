package connect

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/certs"
)

func TestFilesAreParsedAgainOnlyAfterAChange(t *testing.T) {
	dir := t.TempDir()
	fileOf := func(flag string) *file { return &file{flag: flag, name: filepath.Join(dir, flag)} }
	var target Target
	target.files = files{authorities: fileOf("cacert"), certificate: fileOf("cert"), key: fileOf("cert-key")}
	renew := func() {
		authority, err := certs.NewAuthority("test")
		require.NoError(t, err)
		issued, err := authority.Issue()
		require.NoError(t, err)
		key, err := x509.MarshalPKCS8PrivateKey(issued.PrivateKey)
		require.NoError(t, err)
		for f, text := range map[*file][]byte{
			target.files.authorities: authority.PEM(),
			target.files.certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issued.Certificate[0]}),
			target.files.key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		} {
			require.NoError(t, os.WriteFile(f.name, text, 0o600))
		}
	}
	parts := func(config *tls.Config) (*x509.CertPool, *tls.Certificate) {
		certificate, err := config.GetClientCertificate(nil)
		require.NoError(t, err)
		return config.RootCAs, certificate
	}
	dial := func() (*x509.CertPool, *tls.Certificate) {
		var config tls.Config
		target.renewTLS(&config)
		return parts(&config)
	}

	renew()
	var err error
	target.tls, err = target.files.readTLS()
	require.NoError(t, err)
	target.FollowFiles(func(warning string) { t.Error(warning) })
	pool, certificate := parts(target.tls)
	for range 2 {
		samePool, sameCertificate := dial()
		require.Same(t, pool, samePool)
		require.Same(t, certificate, sameCertificate)

		renew()
		pool, certificate = dial()
		require.False(t, pool.Equal(samePool))
		require.NotEqual(t, sameCertificate.Certificate, certificate.Certificate)
	}
}
