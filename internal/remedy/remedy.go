// Package remedy adds to the errors of Redis and go-redis what an operator can do about them.
package remedy

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/topology"
	"github.com/lilith/distlock/internal/transport"
)

// ErrNeverExpires comes with a refusal by a key that has no TTL.
var ErrNeverExpires error = &explained{
	errors.New("the key never expires, so another program has set it"),
	"use another key or Config.KeyPrefix, or delete it if that program does not need it",
}

// explained is an error with what to do about it.
type explained struct {
	error
	remedy string
}

func (e *explained) Error() string { return fmt.Sprintf("%v (%s)", e.error, e.remedy) }
func (e *explained) Unwrap() error { return e.error }

// Explain adds to an error what to do about it. key is the lock's.
func Explain(err error, c *topology.Client, key string) error {
	if remedy := remedyFor(err, c, key); remedy != "" {
		return &explained{err, remedy}
	}
	return err
}

// Split returns the remedy that an error has, if any, and the error without it.
func Split(err error) (remedy string, bare error) {
	var known *explained
	if errors.As(err, &known) {
		return known.remedy, known.error
	}
	return "", err
}

// remedyFor returns what to do about an error, or "" if the error itself says so or there is
// nothing to do.
func remedyFor(err error, c *topology.Client, key string) string {
	text := err.Error()
	switch {
	case IsUnknownMaster(err):
		return "the Sentinels know no such master: compare the client's MasterName with SENTINEL MASTERS"
	case strings.Contains(text, noSentinel): // it wraps the Sentinels' own errors
		return "check that the Sentinels run, and the client's SentinelAddrs, MasterName, SentinelUsername, " +
			"SentinelPassword and ReadTimeout; their user needs +sentinel and +subscribe"
	case IsUnconfirmed(err):
		return "wait if a failover is under way; otherwise repair the replicas (see INFO replication), or " +
			"lower Config.MinReplicas and accept that a failover may lose locks; if they are slow or far away, " +
			"raise Config.NodeTimeout and the client's ReadTimeout, half of which caps WAIT"
	case !transport.IsAnswer(err):
		return connectionRemedy(text, c)
	case IsPermissionError(err):
		noWait, cancel := context.WithCancel(context.Background())
		cancel()
		return NewGrant(noWait, c, err).Remedy(key, programPart(key))
	}
	return answerRemedy(text, c)
}

// IsUnknownMaster reports whether err says that the Sentinels do not know the client's MasterName.
func IsUnknownMaster(err error) bool {
	return strings.Contains(err.Error(), noSentinel) && strings.Contains(err.Error(), redis.Nil.Error())
}

// IsUnconfirmed reports whether err says that too few replicas confirmed a write.
func IsUnconfirmed(err error) bool {
	_, tooFew := errors.AsType[*transport.ReplicasError](err)
	return tooFew || strings.Contains(err.Error(), "no replicas confirmed")
}

var (
	timedOut    = regexp.MustCompile(`no (connection|answer) within|i/o timeout|deadline exceeded`)
	waitCommand = regexp.MustCompile(`\bwait\b`)
)

func connectionRemedy(text string, c *topology.Client) string {
	advice := find(connectionRemedies, text)
	if c.UsesSentinels() && timedOut.MatchString(text) {
		advice = "check the master and each Sentinel; to get past a Sentinel that hangs, " + SentinelSettings +
			"; if these are set, or the servers are far away, retry or raise Config.NodeTimeout"
	}
	client, plain := c.Inner.(*redis.Client)
	if plain && client.Options().TLSConfig != nil && strings.Contains(text, noConnection) {
		return "if the server does not use TLS on this port, leave out TLSConfig; otherwise " + advice
	}
	return advice
}

func answerRemedy(text string, c *topology.Client) string {
	for _, code := range Codes(text) {
		if c.Kind == topology.Cluster && (code == "MOVED" || code == "ASK" || code == "READONLY") {
			return "the master of this key is changing: wait; if it lasts, compare CLUSTER NODES on the masters"
		}
		if remedy := codeRemedies[code]; remedy != "" {
			return remedy
		}
	}
	if remedy := find(answerRemedies, text); remedy != "" {
		return remedy
	}
	command, _, _ := strings.Cut(strings.ToLower(text), ",") // the command's arguments follow the comma
	switch {
	case !strings.Contains(command, "command") && !strings.Contains(command, "support"):
	case strings.Contains(command, "eval"):
		return "the server runs no scripts: enable EVAL and EVALSHA; for a Sentinel, use redis.NewFailoverClient"
	case waitCommand.MatchString(command):
		return "Config.MinReplicas needs the command WAIT: enable it, or leave Config.MinReplicas 0"
	}
	return ""
}

// Codes returns what may be codes in the text of an error of Redis. Redis 6 and older put the error
// of a script's command behind words of their own.
func Codes(text string) []string {
	parts := strings.Split(text, ": ")
	for i, part := range parts {
		parts[i], _, _ = strings.Cut(strings.TrimPrefix(part, "-"), " ")
	}
	return parts
}
