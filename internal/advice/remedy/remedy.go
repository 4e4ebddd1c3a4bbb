// Package remedy adds to the errors of Redis and go-redis what an operator can do about them.
// The likely remedy comes first. Each alternative is a sentence of its own, which distlock check prints on its own line.
// It recognizes the library's own errors by their type, and only those of servers and go-redis by their text.
package remedy

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/transport"
)

// ForOverload is the remedy for [health.ErrOverloaded].
var ForOverload = say("more calls arrive than Redis or this process can serve: limit how many run at once, or give them more time")

// A Remedy says what to do about an error. The zero Remedy says nothing.
type Remedy struct {
	wording.Message
	Grant *Grant // not nil if the error is a missing permission

	deadAddress string // what to check if no server listens, such as "the address"; otherwise ""
}

// A Role says what a server's restart means for the others of its deployment.
type Role struct{ InQuorum, HasReplicas bool }

// WithRole adds the conditions of a restart to the remedy for a server that is down, unless the server is alone. While
// other servers work, a careless start can give a lock two owners.
func (r Remedy) WithRole(role Role) Remedy {
	switch {
	case r.deadAddress == "":
	case role.HasReplicas:
		return say("%s: check %s, or wait for a failover. %s. If %s", noListener, r.deadAddress, onlyAsAReplica, beforeAStart)
	case role.InQuorum:
		r.Message = wording.Messagef("%s: check %s; if %s", noListener, r.deadAddress, beforeAStart)
	}
	return r
}

func say(format string, args ...any) Remedy {
	return Remedy{Message: wording.Messagef(format, args...)}
}

// An Error is an error with what to do about it.
type Error struct {
	Err    error
	Remedy Remedy
}

func (e *Error) Error() string { return e.Remedy.After(e.Err, nil) }

// Unwrap returns e.Err.
func (e *Error) Unwrap() error { return e.Err }

// After returns the text of err, followed by r in the words of g.
func (r Remedy) After(err error, g wording.Glossary) string {
	return fmt.Sprintf("%v (%s)", err, r.In(g))
}

// Explain adds to an error what to do about it. key is the lock's.
func Explain(err error, c *transport.Client, key string, role Role) error {
	err = Censor(err, c)
	if remedy := For(err, c, key).WithRole(role); !remedy.IsZero() {
		return &Error{err, remedy}
	}
	return err
}

// addressFollows matches the text before a bad address in an error of package net, and the start of a URL in any error.
// The errors are searched, because go-redis does not tell the addresses of Sentinels.
const addressFollows = `dial \w+: (?:address|lookup) |(?:redis|valkey|unix)s?://`

var (
	// echoedLogin matches the answer of a server or a proxy that does not know a command with a password.
	echoedLogin = regexp.MustCompile("(?is)(unknown command ['`](?:auth|hello)['`]), with args .*")

	// A password may have any character, so these match as much as they can: see [transport.WithoutLogin].
	passwordInAddress = regexp.MustCompile(`(?is)((?:` + addressFollows + `).*?` + transport.PasswordOption + `).*`)
	loginInAddress    = regexp.MustCompile(`(?is)(` + addressFollows + `).*@`)
	cutLoginInAddress = regexp.MustCompile(`(address \w+://)[^@]*(: too many colons)`)
)

// WithoutPassword returns the text of an error of c without a password that the server has repeated, or that the program has
// put into an address.
func WithoutPassword(text string, c *transport.Client) string {
	text = c.Settings.WithoutLogins(text)
	if strings.ContainsAny(text, "@=") {
		text = loginInAddress.ReplaceAllString(passwordInAddress.ReplaceAllString(text, "$1***"), "$1***@")
	}
	return echoedLogin.ReplaceAllString(cutLoginInAddress.ReplaceAllString(text, "$1***$2"), "$1")
}

// Censor returns an error of c as [WithoutPassword] shows it.
func Censor(err error, c *transport.Client) error {
	if text := WithoutPassword(err.Error(), c); text != err.Error() {
		return &censored{text, err}
	}
	return err
}

// A censored error matches what its cause matches. It has no Unwrap, because error trackers print each error of a chain.
type censored struct {
	text  string
	cause error
}

func (e *censored) Error() string { return e.text }

// Is serves [errors.Is].
func (e *censored) Is(target error) bool { return errors.Is(e.cause, target) }

// As serves [errors.As].
func (e *censored) As(target any) bool { return errors.As(e.cause, target) }

// Split returns the remedy that an error has, if any, and the error without it.
func Split(err error) (remedy Remedy, bare error) {
	if known, ok := errors.AsType[*Error](err); ok {
		return known.Remedy, known.Err
	}
	return Remedy{}, err
}

// For returns what to do about an error. It says nothing if the error itself says so, or there is
// nothing to do.
func For(err error, c *transport.Client, key string) Remedy {
	text := err.Error()
	switch {
	case IsUnknownMaster(err):
		return say("the Sentinels know no such master: compare the client's %s with SENTINEL MASTERS", wording.MasterName)
	case notASentinel.MatchString(text):
		return say("an address leads to a Redis server, not to a Sentinel: name a Sentinel, which usually has port 26379")
	case !transport.IsAnswer(err) && !find(tlsRemedies, text).IsZero():
		return find(tlsRemedies, text)
	case strings.Contains(text, noSentinel): // it wraps the Sentinels' own errors
		return say("check that the Sentinels run, and %s; their user needs +sentinel and +subscribe", wording.SentinelOptions)
	case IsUnconfirmed(err):
		return say("wait if a failover is under way; otherwise repair the replicas, which must follow the current master "+
			"(see INFO replication). If they are slow or far away, raise %s and the client's %s, half of which caps WAIT. "+
			"If that fails: %s add a replica, or lower %s and accept that a failover may lose locks",
			wording.NodeTimeout, wording.ReadTimeout, warning.AfterStoppingMissing, wording.MinReplicas)
	case c.Settings.UsesSentinels && strings.Contains(text, "connection refused"):
		return say("the master that the Sentinels name is down: wait for their failover; if none comes, " +
			"look at SENTINEL CKQUORUM and SENTINEL REPLICAS")
	case !transport.IsAnswer(err):
		return connectionRemedy(err, c)
	case IsPermissionError(err):
		noWait, cancel := context.WithCancel(context.Background())
		cancel()
		return NewGrant(noWait, c, err).remedyFor(key)
	}
	return answerRemedy(err, c)
}

// IsUnknownMaster reports whether err says that the Sentinels do not know the client's MasterName.
func IsUnknownMaster(err error) bool {
	return strings.Contains(err.Error(), noSentinel) && strings.Contains(err.Error(), redis.Nil.Error())
}

// readOnlyText is the part of the error READONLY that stays if a proxy drops the code, or spells it differently.
const readOnlyText = "write against a read only"

// IsReadOnly reports whether err says that the server accepts no writes, as a replica or during a switchover.
func IsReadOnly(err error) bool {
	return transport.HasCode(err, "READONLY") || transport.IsAnswer(err) && strings.Contains(err.Error(), readOnlyText)
}

// IsUnconfirmed reports whether err says that too few replicas confirmed a write.
func IsUnconfirmed(err error) bool { return errors.Is(err, health.ErrUnconfirmed) }

var (
	timedOut     = regexp.MustCompile(`i/o timeout|deadline exceeded`)
	notASentinel = regexp.MustCompile("(?i)unknown command ['`]sentinel['`]")
	waitCommand  = regexp.MustCompile(`\bwait\b`)
)

// ifWithoutTLS comes last in a remedy: a port without TLS looks like a server that hangs, and during an outage
// nobody should begin by turning TLS off.
const ifWithoutTLS = "If the server does not use TLS on this port, %s"

// connectionRemedy returns the remedy for an error that is no answer of a server.
func connectionRemedy(err error, c *transport.Client) Remedy {
	var missing transport.Missing
	advice := find(connectionRemedies, err.Error())
	if timeout, is := errors.AsType[*transport.TimeoutError](err); is {
		missing, advice = timeout.Missing, timeoutRemedy(timeout)
	} else if _, is := errors.AsType[*transport.ShardDownError](err); is {
		advice = say("its keys cannot be locked elsewhere: %s restart that shard", afterLostLeases)
	} else if errors.Is(err, transport.ErrRenamedKey) {
		advice = say("%s restart that shard; with %s instead of the hook, the others keep working", afterLostLeases, wording.KeyPrefix)
	}
	if c.Settings.UsesSentinels && (missing == transport.NoAnswer || missing == transport.NoConnection || timedOut.MatchString(err.Error())) {
		advice = say("check the master and each Sentinel. To get past a Sentinel that hangs, %s. "+
			"If these are set, or the servers are far away, retry or raise %s", SentinelSettings, wording.NodeTimeout)
	}
	switch {
	case advice.deadAddress != "":
		// As with a node of a quorum, the program goes on while one shard of a Ring is down.
		return advice.WithRole(Role{InQuorum: c.Kind == transport.Ring, HasReplicas: c.Kind == transport.Cluster})
	case !c.Settings.UsesTLS:
	case err.Error() == context.DeadlineExceeded.Error(): // the whole error of a handshake that outlasts the dial
		return say("the TLS handshake timed out: check whether the server hangs, or raise the client's %s. "+ifWithoutTLS,
			wording.DialTimeout, wording.OmitTLS)
	case missing == transport.NoConnection:
		return say("%s. "+ifWithoutTLS, advice.Message, wording.OmitTLS)
	case advice.String() == closed.String():
		return closedWithTLS
	}
	return advice
}

// timeoutRemedy names the cause of a timeout if that is known, and otherwise the setting that has limited the wait.
func timeoutRemedy(e *transport.TimeoutError) Remedy {
	const check = "check the address, the firewall and that the server runs; if it is %s, raise %s"
	if e.Cause != nil {
		if advice := find(causeRemedies, e.Cause.Error()); !advice.IsZero() {
			return advice
		}
	}
	switch {
	case e.Missing == transport.NoFreeConnection:
		return poolInUse
	case e.LimitBy == transport.ByReadTimeout:
		return say(check, "only slow", wording.ReadTimeout)
	case e.LimitBy == transport.ByContext:
		return say("check the address, the firewall and that the server runs")
	case e.LimitBy == transport.ByLease:
		return say(check, "only slow", wording.TTL)
	case e.Missing == transport.NoConnection:
		return say(check, "far away", wording.NodeTimeout)
	}
	return say("the server hangs, is busy or is far away: check it, or raise %s", wording.NodeTimeout)
}

func answerRemedy(err error, c *transport.Client) Remedy {
	text := err.Error()
	for _, code := range transport.Codes(text) {
		if c.Kind == transport.Cluster && (code == "MOVED" || code == "ASK" || code == "READONLY") {
			return say("the master of this key is changing: wait; if it lasts, compare CLUSTER NODES on the masters")
		}
		if c.Kind == transport.Plain && (code == "CLUSTERDOWN" || code == "CROSSSLOT") {
			return say("%s; if it still fails, look at CLUSTER NODES", codeRemedies["MOVED"].Message)
		}
		if c.Settings.UsesSentinels && code == "NOAUTH" {
			return say("the master needs a password: %s", wording.SetMastersLogin)
		}
		if remedy := codeRemedies[code]; !remedy.IsZero() {
			return remedy
		}
	}
	if remedy := find(answerRemedies, text); !remedy.IsZero() {
		return remedy
	}
	command, _, _ := strings.Cut(strings.ToLower(text), ",") // the command's arguments follow the comma
	switch {
	case transport.IsProxyFailure(err):
		return say("the proxy cannot reach its server: wait if a failover is under way; otherwise look at the proxy's metrics")
	case errors.Is(err, transport.ErrWaitFailed) && slices.Contains(transport.Codes(text), "ERR"):
		return lacksWait
	case !strings.Contains(command, "command") && !strings.Contains(command, "support"):
	case strings.Contains(command, "eval"):
		return say("the server runs no scripts: enable EVAL and EVALSHA; %s", wording.UseSentinel)
	case waitCommand.MatchString(command):
		return lacksWait
	}
	return refusalRemedy(err)
}
