package remedy

import (
	"strings"

	"github.com/redis/go-redis/v9"
)

// A remedy is what to do about errors that contain a text. The texts are those of Redis 5 to 8,
// Valkey, go-redis and Go.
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
	"WRONGPASS": "check Username and Password of the client, and ACL LIST on the server",
	"NOAUTH":    "the server needs a password: set Username and Password of the client",
	"DENIED": "set a password on the server and in the client, or have it listen on a private " +
		"address with protected-mode no",
	"MOVED": "the server belongs to a Cluster: use redis.NewClusterClient",
	"READONLY": "the server is a replica: wait if a failover is under way; otherwise use the " +
		"address of its master, or redis.NewFailoverClient",
	"MASTERDOWN":  "the server is a replica without its master: use the master's address, or redis.NewFailoverClient",
	"LOADING":     "the server reads its data after a start: wait",
	"OOM":         "the server's memory is full: raise maxmemory, or delete data",
	"MISCONF":     "the server cannot write to its disk: free space, and look at its log",
	"NOREPLICAS":  "too few replicas are connected: repair them, or lower min-replicas-to-write",
	"CLUSTERDOWN": "masters of the Cluster are missing: look at CLUSTER NODES",
	"BUSY":        "another program's script blocks the server: wait, or use SCRIPT KILL",
}

var answerRemedies = []remedy{
	{"cluster is down", codeRemedies["CLUSTERDOWN"]},
	{"WAIT cannot be used with", codeRemedies["READONLY"]},
	{"cluster support disabled", "the server belongs to no Cluster: use redis.NewClient"},
	{"invalid password", "check the Password of the client"},
	{"without any password configured", "the server has no password: leave out the client's"},
	{"max number of clients", "close connections that are not used, or raise maxclients on the server"},
	{"DB index is out of range", "use a lower DB, or raise databases on the server"},
	{"SELECT is not allowed", "a Cluster has only the DB 0: leave DB out, and use redis.NewClusterClient"},
	{"scripts are disabled", "the server runs no scripts: enable Lua"},
	{
		"not supported for scripts",
		"Config.RestartGuard needs INFO in scripts, which this service refuses: leave the guard out",
	},
	{"is no lock: it has another type", "use another key or Config.KeyPrefix, or delete it"},
	{"reserves this name", "use another key or Config.KeyPrefix, or delete it if no program needs it"},
}

// SentinelSettings lets a client replace a Sentinel that hangs within seconds.
const SentinelSettings = "set the client's ReadTimeout to 1s and its DialTimeout to 5s"

const (
	noSentinel   = "all sentinels specified in configuration are unreachable"
	noConnection = "no connection within"
	closed       = "the server closed the connection: if it uses TLS, set TLSConfig, or use rediss:// " +
		"instead of redis://; otherwise see its log, and its maxclients"
)

var connectionRemedies = []remedy{
	{
		"first record does not look like a TLS handshake",
		"the server does not use TLS on this port: leave out TLSConfig, or use redis:// instead of rediss://",
	},
	{"certificate", "check RootCAs and ServerName of the client's TLSConfig"},
	{"connection refused", "no server listens there: start it, and check the address"},
	{"no such host", "check the host name in the client's address"},
	{"no such file or directory", "no server listens there: start it, and check the path of its socket"},
	{"permission denied", "this user may not use the server's socket: see unixsocketperm"},
	{
		"connection pool",
		"the program uses all connections of the client, or the server hangs: if it answers, raise " +
			"PoolSize and MaxActiveConns",
	},
	{"ring shards are down", "no server listens at the addresses of the Ring: start them"},
	{"a hook renames keys", "restart that shard; with Config.KeyPrefix instead of the hook, the others keep working"},
	{"which has this key, is down", "restart that shard: its keys cannot be locked elsewhere"},
	{
		noConnection,
		"check the address, the firewall and that the server runs; if it is far away, raise Config.NodeTimeout",
	},
	{"no answer within", "the server hangs, is busy or is far away: check it, or raise Config.NodeTimeout"},
	{"i/o timeout", "the server hangs or is far away: check it, or raise the client's ReadTimeout and DialTimeout"},
	{redis.ErrClusterTopologyUnhealthy.Error(), codeRemedies["CLUSTERDOWN"]},
	{"EOF", closed},
	{"connection reset by peer", closed},
	{"broken pipe", closed},
}
