package chaos

import (
	"context"
	"fmt"

	"github.com/lilith/distlock/internal/chaos/effect"
	"github.com/lilith/distlock/internal/chaos/server"
)

// Suffer puts the node into the condition c. Healthy ends it.
func (n *node) Suffer(ctx context.Context, c Condition) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if (n.dead || n.exitedLocked()) && c == Healthy {
		n.condition = c // Start applies it
		n.useWrongCertificate(false)
		n.board.End(effect.Condition)
		return nil
	}
	if err := n.upLocked(); err != nil {
		return n.err("suffer", err)
	}
	if err := n.sufferLocked(ctx, c); err != nil {
		return n.err("suffer", err)
	}
	n.board.End(effect.Condition)
	return nil
}

func (n *node) sufferLocked(ctx context.Context, c Condition) error {
	switch {
	case int(c) >= len(conditionNames):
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
	n.refusals = instead
	n.setRepliesLocked()
	if c == WantsPassword && n.condition != c {
		n.p.ResetAll() // authenticated connections would continue to work
	}
	n.condition = c
	return nil
}

// imitateScriptFlush makes the proxy answer NOSCRIPT until a client sends a script in full.
func (n *node) imitateScriptFlush() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.upLocked(); err != nil {
		return n.err("flush scripts", err)
	}
	n.noScripts = server.WithoutScripts()
	n.setRepliesLocked()
	return nil
}

func (n *node) setRepliesLocked() {
	refusals, noScripts := n.refusals, n.noScripts
	n.p.SetReplies(func(command string) (reply string) {
		if refusals != nil {
			reply = refusals(command)
		}
		if reply == "" && noScripts != nil {
			reply = noScripts(command)
		}
		return reply
	})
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
