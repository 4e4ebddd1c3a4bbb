package chaos

import (
	"context"
	"fmt"

	"github.com/lilith/distlock/chaos/internal/server"
)

// Suffer puts the node into the condition c. Healthy ends it.
func (n *node) Suffer(ctx context.Context, c Condition) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if (n.dead || n.exitedLocked()) && c == Healthy {
		n.condition = c // Start applies it
		n.useWrongCertificate(false)
		return nil
	}
	if err := n.upLocked(); err != nil {
		return n.err("suffer", err)
	}
	return n.err("suffer", n.sufferLocked(ctx, c))
}

func (n *node) sufferLocked(ctx context.Context, c Condition) error {
	switch {
	case c > BadCertificate:
		return ErrUnsupported
	case c == BadCertificate && n.tls == nil:
		return fmt.Errorf("%w: the nodes do not use TLS", ErrUnsupported)
	}
	n.useWrongCertificate(c == BadCertificate)
	refusal := server.None
	if c != Healthy && c != BadCertificate {
		refusal = server.Refusal(c.String())
	}
	instead, err := n.s.Refuse(ctx, refusal)
	if err != nil {
		return err
	}
	n.p.SetReplies(instead)
	if c == WantsPassword && n.condition != c {
		n.p.ResetAll() // authenticated connections would continue to work
	}
	n.condition = c
	return nil
}

// useWrongCertificate makes the node present an untrusted certificate, or its own again.
func (n *node) useWrongCertificate(wrong bool) {
	if n.tls != nil && n.tls.IsWrong.Swap(wrong) != wrong && wrong {
		n.p.ResetAll()
	}
}

// CanForget reports whether the node can restart with less data. Existing servers cannot. Faults
// check it before they crash the node.
func (n *node) CanForget() bool {
	_, isUsers := n.s.(*server.Existing)
	return !isUsers
}
