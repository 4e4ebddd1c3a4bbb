package server

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"sync/atomic"
	"time"
)

// An Authority signs certificates for 127.0.0.1.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewAuthority returns an authority with a new key.
func NewAuthority() (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := certificateTemplate("distlock chaos CA")
	template.IsCA, template.BasicConstraintsValid = true, true
	template.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{cert: cert, key: key}, err
}

func certificateTemplate(name string) *x509.Certificate {
	serial := make([]byte, 16)
	_, _ = rand.Read(serial) // never fails
	return &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial),
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    time.Now().Add(-time.Hour),
		NotAfter:     time.Now().AddDate(1, 0, 0),
	}
}

// issue returns a certificate for a server.
func (a *Authority) issue() (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := certificateTemplate("distlock chaos node")
	template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// PEM returns the authority's certificate in PEM format.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw})
}

// Curves selects a key exchange that takes a third of the time of Go's default under the race
// detector. Faults cause many handshakes, and no secrets are sent.
var Curves = []tls.CurveID{tls.CurveP256}

// Trust returns the TLS configuration of a client that trusts only this authority.
func (a *Authority) Trust() *tls.Config {
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12, CurvePreferences: Curves}
}

// An Identity provides the certificate of a node: its own, or one from an untrusted authority.
type Identity struct {
	right, wrong *tls.Certificate
	IsWrong      atomic.Bool // selects the untrusted certificate
}

// NewIdentity returns an identity that trusted has signed.
func NewIdentity(trusted *Authority) (*Identity, error) {
	right, err := trusted.issue()
	if err != nil {
		return nil, err
	}
	unknown, err := NewAuthority()
	if err != nil {
		return nil, err
	}
	wrong, err := unknown.issue()
	return &Identity{right: right, wrong: wrong}, err
}

// Config returns the TLS configuration of the node.
func (i *Identity) Config() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS12,
		CurvePreferences:       Curves,
		SessionTicketsDisabled: true, // so that each connection checks the current certificate
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			if i.IsWrong.Load() {
				return i.wrong, nil
			}
			return i.right, nil
		},
	}
}
