package server

import (
	"crypto/tls"
	"crypto/x509"
	"sync/atomic"

	"github.com/lilith/distlock/internal/rig/certs"
)

// NewAuthority returns an authority for the certificates of nodes.
func NewAuthority() (*certs.Authority, error) { return certs.NewAuthority("distlock chaos") }

// curves selects a key exchange that takes a third of the time of Go's default under the race
// detector. Faults cause many handshakes, and no secrets are sent.
var curves = []tls.CurveID{tls.CurveP256}

// Trust returns the TLS configuration of a client that trusts only roots.
func Trust(roots *x509.CertPool) *tls.Config {
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12, CurvePreferences: curves}
}

// An Identity provides the certificate of a node: its own, or one from an untrusted authority.
type Identity struct {
	right, wrong *tls.Certificate
	IsWrong      atomic.Bool // selects the untrusted certificate
}

// NewIdentity returns an identity that trusted has signed.
func NewIdentity(trusted *certs.Authority) (*Identity, error) {
	right, err := trusted.Issue()
	if err != nil {
		return nil, err
	}
	unknown, err := NewAuthority()
	if err != nil {
		return nil, err
	}
	wrong, err := unknown.Issue()
	return &Identity{right: right, wrong: wrong}, err
}

// Config returns the TLS configuration of the node.
func (i *Identity) Config() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS12,
		CurvePreferences:       curves,
		SessionTicketsDisabled: true, // so that each connection checks the current certificate
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			if i.IsWrong.Load() {
				return i.wrong, nil
			}
			return i.right, nil
		},
	}
}
