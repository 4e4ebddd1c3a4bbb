// Package output prepares what distlock writes for terminals and for programs: its messages, and
// text that comes from users and servers.
package output

import (
	"fmt"
	"io"
	"regexp"
	"strings"
)

// credentials matches the part of a URL between the scheme and the host. It ends at the last "@",
// because users forget to encode characters of a password.
var credentials = regexp.MustCompile(`(?s)://.*@`)

// Message writes a message of distlock, with a prefix on each line. Messages do not quote
// URLs. As a precaution, credentials are removed.
func Message(w io.Writer, text string) {
	if text == "" {
		return
	}
	text = strings.TrimPrefix(credentials.ReplaceAllString(text, "://***@"), "distlock: ")
	text = Printable(strings.ReplaceAll(text, "\t", "  "))
	_, _ = fmt.Fprintf(w, "distlock: %s\n", strings.ReplaceAll(text, "\n", "\ndistlock: "))
}

// FlagNames replaces the names of the library's fields by those of flags.
var FlagNames = strings.NewReplacer(
	"distlock: invalid argument: ", "",
	"Config.NodeTimeout", "--node-timeout",
	"Config.TTL", "--ttl",
	"Config.RestartGuard", "--restart-guard",
	"Config.MinReplicas", "--min-replicas",
	"ReadTimeout", "read_timeout",
	"DialTimeout", "dial_timeout",
	"Config.Owner", "--owner",
	"set Username and Password of the client", "write them into its URL",
	"check Username and Password of the client", "check the user and the password in its URL",
	"check the Password of the client", "check the password in its URL",
	"use redis.NewClusterClient", "use --cluster",
	"redis.NewFailoverClient", "--sentinel",
	"redis.NewClient", "--node",
	"another key or Config.KeyPrefix", "another --key",
	"Config.KeyPrefix", "--key",
	"set Config.NoWakeups", "accept polling",
	"the client's SentinelAddrs, MasterName, SentinelUsername, SentinelPassword",
	"the URL's addresses, master_name, user, password",
	"MasterName", "master_name",
)

// remedies has advice for errors of servers and clients.
var remedies = []struct{ problem, remedy string }{
	{"MOVED ", "the server belongs to a Redis Cluster: use --cluster instead of --node"},
	{"CROSSSLOT ", "the server belongs to a Redis Cluster: use --cluster instead of --node"},
	{"cluster support disabled", "the server belongs to no Redis Cluster: use --node instead of --cluster"},
	{"CLUSTERDOWN ", "the Redis Cluster does not serve this key: see redis-cli --cluster check; use --cluster to follow its masters"},
	{"unknown command 'sentinel'", "--sentinel names a Redis server: name a Sentinel, which usually has port 26379"},
	{"all sentinels", "check the address and the master_name in the URL of --sentinel"},
	{"READONLY ", "the server is a replica: name the master by --node, or find it by --sentinel"},
	{"NOAUTH ", "the server wants a password: write it into the URL, before the host, or for --sentinel as password=..."},
	{"WRONGPASS ", "the server does not know the user and password in the URL"},
	{"x509: ", "the server's certificate is not valid for the URL: use the name in it"},
	{"no answer within", "if the server is slow or far away, use a longer --node-timeout"},
	{"deadline exceeded", "if the server is slow or far away, use a longer --node-timeout"},
	{"i/o timeout", "if the server is slow or far away, use a longer --node-timeout"},
}

// Advice returns a line of advice for an error, or "".
func Advice(text string) string {
	for _, r := range remedies {
		if strings.Contains(text, r.problem) {
			return "\n" + r.remedy
		}
	}
	return ""
}
