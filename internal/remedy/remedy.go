// Package remedy adds to the errors of Redis and go-redis what an operator can do about them.
package remedy

import (
	"errors"
	"fmt"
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

// remedyFor returns what to do about an error, or "" if the error itself says so or there is nothing to do.
func remedyFor(err error, c *topology.Client, key string) string {
	text := err.Error()
	if !transport.IsAnswer(err) {
		client, plain := c.Inner.(*redis.Client)
		if plain && client.Options().TLSConfig != nil && strings.Contains(text, noConnection) {
			return "if the server does not use TLS on this port, leave out TLSConfig; otherwise " + find(connectionRemedies, text)
		}
		return find(connectionRemedies, text)
	}
	if IsPermissionError(text) {
		return "grant the rights: " + ACLLine(c, KeyPatterns(key, programPart(key)))
	}
	for _, code := range Codes(text) {
		if remedy := codeRemedies[code]; remedy != "" {
			return remedy
		}
	}
	// The names of the command's arguments come after a comma.
	if command, _, _ := strings.Cut(strings.ToLower(text), ","); strings.Contains(command, "command") && strings.Contains(command, "eval") {
		return "the server runs no scripts: enable EVAL and EVALSHA; for a Sentinel, use redis.NewFailoverClient"
	}
	return find(answerRemedies, text)
}

// A remedy is what to do about errors that contain a text. The texts are those of Redis 5 to 8, Valkey, go-redis and Go.
type remedy struct{ part, remedy string }

func find(remedies []remedy, text string) string {
	for _, r := range remedies {
		if strings.Contains(text, r.part) {
			return r.remedy
		}
	}
	return ""
}

// codeRemedies has the remedies by the code of Redis's error.
var codeRemedies = map[string]string{
	"WRONGPASS":   "check Username and Password of the client, and ACL LIST on the server",
	"NOAUTH":      "the server needs a password: set Username and Password of the client",
	"DENIED":      "set a password on the server and in the client, or have it listen on a private address with protected-mode no",
	"MOVED":       "the server belongs to a Cluster: use redis.NewClusterClient",
	"READONLY":    "the server is a replica: wait if a failover is under way; otherwise use the address of its master, or redis.NewFailoverClient",
	"MASTERDOWN":  "the server is a replica without its master: use the master's address, or redis.NewFailoverClient",
	"LOADING":     "the server reads its data after a start: wait",
	"OOM":         "the server's memory is full: raise maxmemory, or delete data",
	"MISCONF":     "the server cannot write to its disk: free space, and look at its log",
	"NOREPLICAS":  "too few replicas are connected: repair them, or lower min-replicas-to-write",
	"CLUSTERDOWN": "masters of the Cluster are missing: look at CLUSTER NODES",
	"BUSY":        "another program's script blocks the server: wait, or use SCRIPT KILL",
}

var answerRemedies = []remedy{
	{"invalid password", "check the Password of the client"},
	{"without any password configured", "the server has no password: leave out the client's"},
	{"max number of clients", "close connections that are not used, or raise maxclients on the server"},
	{"DB index is out of range", "use a lower DB, or raise databases on the server"},
	{"SELECT is not allowed", "a Cluster has only the DB 0: leave DB out, and use redis.NewClusterClient"},
	{"scripts are disabled", "the server runs no scripts: enable Lua"},
	{"not supported for scripts", "Config.RestartGuard needs INFO in scripts, which this service refuses: leave the guard out"},
	{"is no lock: it has another type", "use another key or Config.KeyPrefix, or delete it"},
	{"reserves this name", "use another key or Config.KeyPrefix, or delete it if no program needs it"},
}

const (
	noConnection = "no connection within"
	closed       = "the server closed the connection: if it uses TLS, set TLSConfig, or use rediss:// instead of redis://; otherwise see its log, and its maxclients"
)

var connectionRemedies = []remedy{
	{"first record does not look like a TLS handshake", "the server does not use TLS on this port: leave out TLSConfig, or use redis:// instead of rediss://"},
	{"certificate", "check RootCAs and ServerName of the client's TLSConfig"},
	{"connection refused", "no server listens there: start it, and check the address"},
	{"no such host", "check the host name in the client's address"},
	{"no such file or directory", "no server listens there: start it, and check the path of its socket"},
	{"permission denied", "this user may not use the server's socket: see unixsocketperm"},
	{"connection pool", "the program itself uses all connections of the client: raise its PoolSize and MaxActiveConns"},
	{"ring shards are down", "no server listens at the addresses of the Ring: start them"},
	{"which has this key, is down", "restart that shard: its keys cannot be locked elsewhere"},
	{noConnection, "check the address, the firewall and that the server runs; if it is far away, raise Config.NodeTimeout"},
	{"no answer within", "the server hangs, is busy or is far away: check it, or raise Config.NodeTimeout"},
	{"EOF", closed},
	{"connection reset by peer", closed},
	{"broken pipe", closed},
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
