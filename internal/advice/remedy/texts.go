package remedy

import (
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/advice/wording"
)

// A rule has the remedy for errors that contain a text. The texts are those of Redis 5 to 8,
// Valkey, Dragonfly, managed services, go-redis and Go.
type rule struct {
	part   string
	remedy Remedy
}

func find(rules []rule, text string) Remedy {
	for _, r := range rules {
		if strings.Contains(text, r.part) {
			return r.remedy
		}
	}
	return Remedy{}
}

// codeRemedies has the remedies by the code of Redis's error.
var codeRemedies = map[string]Remedy{
	"WRONGPASS": say("%s, and ACL LIST on the server", wording.CheckLogin),
	"NOAUTH":    say("the server needs a password: %s", wording.SetLogin),
	"DENIED": say("set a password on the server and in the client, or have it listen on a private " +
		"address with protected-mode no"),
	"MOVED": say("the server belongs to a Cluster: %s", wording.UseCluster),
	"READONLY": say("the server is a replica: wait if a failover is under way; otherwise use the "+
		"address of its master%s", wording.OrSentinel),
	"MASTERDOWN":  say("the server is a replica without its master: use the master's address%s", wording.OrSentinel),
	"LOADING":     say("the server is loading its data after a start: wait"),
	"OOM":         say("the server's memory is full: raise maxmemory, or delete data other than locks"),
	"MISCONF":     say("the server cannot write to its disk: free space, and look at its log"),
	"NOREPLICAS":  fewReplicas,
	"CLUSTERDOWN": say("masters of the Cluster are missing: look at CLUSTER NODES"),
	"BUSY":        say("another program's script blocks the server: wait, or use SCRIPT KILL"),

	// Tair
	"NOWRITE": lockedInstance, "NOREAD": lockedInstance, "DISABLE": lockedInstance,
}

var answerRemedies = []rule{
	{"cluster is down", codeRemedies["CLUSTERDOWN"]},
	{readOnlyText, codeRemedies["READONLY"]},
	{"WAIT cannot be used with", codeRemedies["READONLY"]},
	{"cluster support disabled", say("the server belongs to no Cluster: %s", wording.UseNode)},
	{"Protocol error: unauthenticated", codeRemedies["NOAUTH"]}, // the answer to a long command without a login
	{"no password is set", say("the server has no password: %s", wording.OmitPassword)},
	{"invalid password", say("%s", wording.CheckPassword)},
	{"Invalid password", say("%s", wording.CheckPassword)},
	{"without any password configured", say("the server has no password: %s", wording.OmitPassword)},
	{"max number of clients", say("close connections that are not used, or raise maxclients on the server")},
	{"max concurrent connections", say("close connections that are not used, or raise the service's limit")},
	{"service is not available", say("the service is busy, or limits logins: retry; if it lasts, look at its metrics")},
	{"too many pending request", say("the service's proxy is overloaded: retry; if it lasts, look at its metrics")},
	{"temporarily rate-limited", say("the service limits requests: retry; if it lasts, look at the state of your account")},
	{"request limit exceeded", overQuota},
	{"requests limit exceeded", overQuota},
	{"capacity quota exceeded", overQuota},
	{"illegal address", notAllowed},
	{"is not in whitelist", notAllowed},
	{"limit of IAM Authentication", throttledLogin},
	{"ERR_IAM_EXHAUSTED", throttledLogin},
	{"ERR_IAM_OTHER", say("the service could not verify the login: retry; if it lasts, %s", wording.CheckLogin)},
	{"Out of memory", codeRemedies["OOM"]},
	{"Cluster is not yet configured", codeRemedies["CLUSTERDOWN"]},
	{"DB index is out of range", say("use a lower DB, or raise databases on the server")},
	{"SELECT is not allowed", say("a Cluster has only the DB 0: leave DB out, and %s", wording.UseCluster)},
	{"scripts are disabled", say("the server runs no scripts: enable Lua")},
	{"bad lua script for redis", say("the service's proxy checks scripts: set its parameter script_check_enable to 0")},
	{"command keys must", say("the proxy wants a script's keys in one slot: put a hash tag into %s", wording.KeyPrefix)},
	{"hides master_replid", say("%s cannot notice a failover of this server. To do without it, %s", wording.FailoverGuard, withoutGuard)},
	{"hides uptime_in_seconds", say("%s cannot notice a restart of this server. To do without it, %s", wording.RestartGuard, withoutRestartGuard)},
	{"is no lock: it has another type", foreignData},
	{
		"holds no fencing counter",
		say("if it is a program's data, %s. Otherwise first stop or correct the process that has written it, and then delete it; "+
			"fencing tokens then start again from the current time", wording.UseAnotherKey),
	},
	{"reserves this name", foreignData},
}

// A server that starts empty grants the locks that are still held, and a former master grants those of its successor.
const (
	afterLostLeases = "if data is lost, wait for the longest TTL; then"
	onlyAsAReplica  = "A master that has been replaced may return only as a replica of the new one"
	beforeAStart    = "the server has lost its data, wait for the longest TTL before you start it"
)

const noListener = "no server listens there"

// down returns the remedy for an address at which no server listens. It is the first error that most new users see, so
// it leaves the conditions of a restart to [Remedy.WithRole] and to the manual.
func down(address string) Remedy {
	r := say("%s: check %s and that Redis is running", noListener, address)
	r.deadAddress = address
	return r
}

var fewReplicas = say("too few replicas are connected: %s. If that fails: %s lower min-replicas-to-write",
	warning.BringBack, warning.AfterStoppingMissing)

// The key may be the lock of another library.
var foreignData = say("%s, or if no program holds or needs the key, delete it", wording.UseAnotherKey)

// ForMarkerInAnotherSlot is the remedy for a Cluster behind one address, which New cannot recognize.
var ForMarkerInAnotherSlot = say("this server has slots, so %s needs a hash tag in %s, as in {myapp}:",
	wording.FailoverGuard, wording.KeyPrefix)

var lacksWait = say("%[1]s needs the command WAIT: enable it, or leave %[1]s 0 and accept that a failover may lose locks",
	wording.MinReplicas)

var (
	throttledLogin = say("the service limits logins: retry, and open fewer connections at once")
	overQuota      = say("a quota of the service is used up: raise it, or keep the locks on another server")
	notAllowed     = say("the service does not admit this machine: add it to the instance's allowed addresses")
	lockedInstance = say("the service has locked the instance: look at the state of the instance and of your account")
)

// SentinelSettings lets a client replace a Sentinel that hangs within seconds.
var SentinelSettings = wording.Messagef("set the client's %s to 1s and its %s to 5s", wording.ReadTimeout, wording.DialTimeout)

const noSentinel = "all sentinels specified in configuration are unreachable"

var closed = say("the server closed the connection: if it uses TLS, %s. "+otherwiseClosed, wording.EnableTLS)

const otherwiseClosed = "If it is a proxy, such as HAProxy, check that it has a backend. Otherwise see its log, and its maxclients"

// With TLS 1.3 the server judges a client's certificate after the handshake, and its alert may be lost.
var closedWithTLS = say("the server closed the connection: if it wants a client certificate, check %s. "+
	otherwiseClosed, wording.ClientCertificate)

var noCertificate = say("the server wants a client certificate: see %s", wording.ClientCertificate)

var tlsRemedies = []rule{
	{
		"first record does not look like a TLS handshake",
		say("the server does not use TLS on this port: %s", wording.DisableTLS),
	},
	{"remote error: tls: certificate required", noCertificate},
	{"remote error: tls: handshake failure", noCertificate}, // TLS 1.2
	{"remote error: tls: protocol version", say("enable TLS 1.2 or later on the server")},
	{
		"remote error: tls:",
		say("the server refuses the client's certificate: it must be valid for clients, and signed by a CA "+
			"in the server's tls-ca-cert-file; see %s", wording.ClientCertificate),
	},
	{"certificate has expired or is not yet valid", say("renew the server's certificate, or correct this machine's clock")},
	{"x509: certificate is valid for", otherName},
	{"x509: certificate is not valid for any names", otherName},
	{"x509: certificate relies on legacy Common Name", say("give the server a certificate with a subject alternative name")},
	{"doesn't contain any IP SANs", otherName},
	{"certificate", say("the server's certificate is not trusted: %s", wording.TrustAuthority)},
}

var otherName = say("the certificate is for another host: %s", wording.CheckServerName)

var poolInUse = say("the program uses all connections of the client, or the server hangs: if it answers, raise %s", wording.PoolLimits)

// causeRemedies are for errors that also explain a timeout.
var causeRemedies = []rule{
	{"***", say("the client's address has a login, which is hidden here: give host:port, or read a URL with redis.ParseURL")},
	{"connection refused", down("the address")},
	{"no such host", say("check the host name in the client's address")},
	{"no such file or directory", down("the path of its socket")},
	{"permission denied", say("this user may not use the server's socket: see unixsocketperm")},
	{"connection pool", poolInUse},
	{"ring shards are down", say("no server listens at the addresses of the Ring: %s start them", afterLostLeases)},
}

var connectionRemedies = slices.Concat(causeRemedies, []rule{
	{
		"i/o timeout",
		say("the server hangs or is far away: check it, or raise the client's %s and %s", wording.ReadTimeout, wording.DialTimeout),
	},
	{redis.ErrClusterTopologyUnhealthy.Error(), codeRemedies["CLUSTERDOWN"]},
	{"EOF", closed},
	{"connection reset by peer", closed},
	{"broken pipe", closed},
})
