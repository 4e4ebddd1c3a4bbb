package node

import (
	"errors"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/transport"
)

// explain adds the remedy to err, and marks it if the root package must recognize it.
func (n *Node) explain(err error, key string) error {
	// Thousands of requests end in the first two ways while the processor is scarce, so their texts are not searched.
	if errors.Is(err, transport.ErrUnwanted) {
		return err
	}
	if errors.Is(err, health.ErrOverloaded) {
		return &remedy.Error{Err: err, Remedy: remedy.ForOverload}
	}
	explained := remedy.Explain(err, n.client, key, remedy.Role{InQuorum: n.inQuorum, HasReplicas: n.minReplicas > 0})
	switch {
	case n.failover.length > 0 && isCrossSlot(err):
		return &remedy.Error{Err: err, Remedy: remedy.ForMarkerInAnotherSlot}
	case isLoginError(err):
		return loginError{explained}
	case n.failover.length > 0 && remedy.IsPermissionError(err):
		return remedy.WithMarker(explained, key, n.failover.prefix, n.failover.marker)
	case errors.Is(err, redis.ErrClosed):
		return closedError{explained}
	}
	return explained
}

func isCrossSlot(err error) bool {
	return transport.HasCode(err, "CROSSSLOT") || redis.HasErrorPrefix(err, "eval/evalsha command keys must") // Tair's proxy
}

func isLoginError(err error) bool {
	return redis.IsAuthError(err) || transport.HasCode(err, "NOAUTH", "WRONGPASS") ||
		redis.HasErrorPrefix(err, "invalid password") || redis.HasErrorPrefix(err, "Invalid password") // Redis 5, and Kvrocks
}

// A loginError may end when a password has rotated.
type loginError struct{ error }

// RefusedLogin marks the error for the root package, which does not import go-redis.
func (loginError) RefusedLogin() {}

func (e loginError) Unwrap() error { return e.error }

// A closedError is the error of a client that is closed, and so never works again.
type closedError struct{ error }

func (e closedError) Unwrap() []error { return []error{e.error, distlock.ErrClosed} }

// transientCodes has the errors of Redis that end without a change of the server, the client's settings
// or the key (redis.io; src/server.c, createSharedObjects).
var transientCodes = map[string]bool{
	"LOADING":     true, // it reads its data
	"TRYAGAIN":    true, // a Cluster moves the slot
	"ASK":         true,
	"CLUSTERDOWN": true,
	"MASTERDOWN":  true,
	"READONLY":    true, // a failover is under way, or the client leads to a replica
	"MISCONF":     true, // it cannot save its data
	"OOM":         true,
	"BUSY":        true, // a script runs for long
	"NOREPLICAS":  true,
	"NOTREADY":    true,
	"UNBLOCKED":   true, // it became a replica during WAIT
}

// transientTexts are parts of the transient errors whose code is a plain ERR. Their case does not matter.
var transientTexts = []string{
	"max number of clients", "the cluster is down", "WAIT cannot be used with",

	// Those of READONLY, LOADING, OOM and BUSY, for a proxy that drops the code or spells it differently.
	"write against a read only", "is loading the dataset", "not allowed when used memory", "is busy running a script",

	// ElastiCache ("Connect to a cache with a public endpoint"). The first also replaces BUSY and CLUSTERDOWN.
	"service is not available", "Exceeded limit of IAM Authentication requests",
	// Memorystore ("Manage IAM authentication"). The second may also mean a wrong user name.
	"ERR_IAM_EXHAUSTED", "ERR_IAM_OTHER",
	// Upstash (troubleshooting)
	"max concurrent connections exceeded", "temporarily rate-limited",
	// Tair ("Common errors and troubleshooting")
	"too many pending request",
	// Dragonfly's OOM and CLUSTERDOWN (src/facade/error.h)
	"Out of memory", "Cluster is not yet configured",
}

// IsTransient reports whether err is an answer of a server that is known to end without a remedy.
func IsTransient(err error) bool {
	if !transport.IsAnswer(err) {
		return false
	}
	_, bare := remedy.Split(err)
	text := bare.Error()
	lowered := strings.ToLower(text)
	return transport.IsProxyFailure(bare) ||
		slices.ContainsFunc(transport.Codes(text), func(code string) bool { return transientCodes[code] }) ||
		slices.ContainsFunc(transientTexts, func(part string) bool { return strings.Contains(lowered, strings.ToLower(part)) })
}

// isPermanent reports whether Redis answered with an error that the same request will meet again. All
// are, except those that are known to be transient.
func (n *Node) isPermanent(err error) bool {
	if _, tooFew := errors.AsType[*transport.ReplicasError](err); tooFew || !transport.IsAnswer(err) || isSlotMoving(err) {
		return false
	}
	if _, moved := redis.IsMovedError(err); moved {
		return !n.mayBeCluster() // a Cluster client gives up while the masters disagree about the slot
	}
	return !IsTransient(err)
}

// isRejection reports whether the server will always refuse the command that has failed with err. A refused password
// does not count, because it may be about to rotate.
func (n *Node) isRejection(err error) bool { return n.isPermanent(err) && !isLoginError(err) }
