package transport

import (
	"cmp"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// Settings are the options of a go-redis client that matter for locks and for advice.
type Settings struct {
	ReadTimeout, DialTimeout time.Duration // not positive if the client has none
	Login                    Login
	Seeds                    []string // of a Cluster: the addresses that the program has given, as messages may show them

	UsesSentinels bool // also for the client of redis.NewFailoverClusterClient, whose Kind is Cluster
	HasOwnSlots   bool // a function of the client, and not the Cluster, says which master has a slot
	UsesTLS       bool

	// These make the client send further commands on a new connection.
	SelectsDB, ReadsReplicas, HasName, HasCache bool

	addrs []string // as the program has given them, so they may have a password; go-redis hides those of Sentinels
}

// A Login says where the name of a client's user comes from, in the order in which go-redis prefers the sources.
type Login struct {
	IsFetched bool // it has a StreamingCredentialsProvider or a CredentialsProviderContext
	Provider  func() (user, password string)
	User      string
}

const defaultReadTimeout = 5 * time.Second // of go-redis

// SentinelAddr is what go-redis puts in place of the address of a Sentinel client.
const SentinelAddr = "FailoverClient"

// settingsOf reads the options of client, which is one of go-redis's own or nil.
func settingsOf(client redis.UniversalClient) (Kind, Settings) {
	switch client := client.(type) {
	case *redis.Client:
		o := client.Options()
		isFetched := o.StreamingCredentialsProvider != nil || o.CredentialsProviderContext != nil
		s := Settings{
			ReadTimeout: o.ReadTimeout, DialTimeout: o.DialTimeout, UsesTLS: o.TLSConfig != nil,
			Login:     Login{isFetched, o.CredentialsProvider, o.Username},
			SelectsDB: o.DB != 0, HasName: o.ClientName != "", HasCache: hasCache(o), addrs: []string{o.Addr},
		}
		if o.Addr == SentinelAddr {
			s.UsesSentinels = true
			return Sentinel, s
		}
		return Plain, s
	case *redis.ClusterClient:
		o := client.Options()
		isFetched := o.StreamingCredentialsProvider != nil || o.CredentialsProviderContext != nil
		return Cluster, Settings{
			ReadTimeout: o.ReadTimeout, DialTimeout: o.DialTimeout, UsesTLS: o.TLSConfig != nil,
			Login:         Login{isFetched, o.CredentialsProvider, o.Username},
			UsesSentinels: isOfSentinels(o), HasOwnSlots: o.ClusterSlots != nil, Seeds: withoutLogins(o.Addrs),
			SelectsDB:     isOfSentinels(o), // its options do not show the DB
			ReadsReplicas: o.ReadOnly, HasName: o.ClientName != "", HasCache: hasCache(o), addrs: o.Addrs,
		}
	case *redis.Ring:
		o := client.Options() // A Ring leaves the defaults to its shards.
		isFetched := o.StreamingCredentialsProvider != nil || o.CredentialsProviderContext != nil
		return Ring, Settings{
			ReadTimeout: cmp.Or(o.ReadTimeout, defaultReadTimeout),
			Login:       Login{isFetched, o.CredentialsProvider, o.Username},
			SelectsDB:   o.DB != 0, HasName: o.ClientName != "", addrs: slices.Collect(maps.Values(o.Addrs)),
		}
	}
	if isExperimental(reflect.TypeOf(client), multiDBClient) {
		return MultiDB, Settings{}
	}
	return Unknown, Settings{ReadTimeout: defaultReadTimeout}
}

// isOfSentinels recognizes the options of redis.NewFailoverClusterClient. Only the name of their ClusterSlots
// function tells them from those of a Cluster.
func isOfSentinels(o *redis.ClusterOptions) bool {
	slots := runtime.FuncForPC(reflect.ValueOf(o.ClusterSlots).Pointer())
	return o.ClusterSlots != nil && strings.Contains(slots.Name(), ".NewFailoverClusterClient.")
}
