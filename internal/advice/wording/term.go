package wording

import "time"

// A Term is a part of a message that depends on the reader. Its value has the words for Go programs.
type Term string

// The fields of distlock.Config.
const (
	FailoverGuard Term = "Config.FailoverGuard"
	KeyPrefix     Term = "Config.KeyPrefix"
	MinReplicas   Term = "Config.MinReplicas"
	NoFencing     Term = "Config.NoFencing"
	NoRecovery    Term = "Config.NoRecovery"
	NodeTimeout   Term = "Config.NodeTimeout"
	Owner         Term = "Config.Owner"
	RestartGuard  Term = "Config.RestartGuard"
	TTL           Term = "Config.TTL"
)

// GuardPrefix is the prefix of the marker of the failover guard. In a Go program, it is also a part of each lock's name.
const GuardPrefix Term = "Config.KeyPrefix, and remove the added part from your keys, so that their full names stay the same"

// Once is the method of a Locker.
const Once Term = "Once"

// The fields of chaos.Options.
const (
	ChaosClients   Term = "Options.Clients"
	ChaosGuard     Term = "Options.Guard"
	ChaosKeyPrefix Term = "Options.KeyPrefix"
	ChaosNodes     Term = "Options.Nodes"
)

// The options of go-redis.
const (
	DialTimeout     Term = "DialTimeout"
	MasterName      Term = "MasterName"
	PoolLimits      Term = "PoolSize and MaxActiveConns"
	ReadTimeout     Term = "ReadTimeout"
	SentinelOptions Term = "the client's SentinelAddrs, MasterName, SentinelUsername, SentinelPassword and ReadTimeout"
)

// Advice that differs by more than a name.
const (
	AcceptPolling Term = "set Config.NoWakeups"
	RenewInstead  Term = "and let WithMaxHold or WithAutoExtend renew the lock for longer work"
	UseAnotherKey Term = "use another key or Config.KeyPrefix"

	UseCluster  Term = "use redis.NewClusterClient"
	UseNode     Term = "use redis.NewClient"
	UseSentinel Term = "for a Sentinel, use redis.NewFailoverClient"
	OrSentinel  Term = ", or redis.NewFailoverClient" // follows the advice to use the master's address

	CheckLogin    Term = "check Username and Password of the client"
	CheckPassword Term = "check the Password of the client"
	OmitPassword  Term = "leave out the client's Password"
	SetLogin      Term = "set Username and Password of the client"

	SetMastersLogin Term = "set Username and Password of the client, besides any SentinelPassword"

	CheckServerName   Term = "use one of its names in the client's address, or as ServerName of its TLSConfig"
	TrustAuthority    Term = "add the CA certificate to RootCAs of the client's TLSConfig"
	ClientCertificate Term = "Certificates of the client's TLSConfig"
	EnableTLS         Term = "set TLSConfig, or use rediss:// instead of redis://"
	DisableTLS        Term = "leave out TLSConfig, or use redis:// instead of rediss://"
	OmitTLS           Term = "leave out TLSConfig"
)

// EndThePeriod is the way out of a completion record that lasts too long. It is the same for all readers.
const EndThePeriod = "if that period is a mistake, first correct it where the job ran; " +
	"then free the key with distlock release and the token that distlock status shows"

// LongPeriod is the remaining time above which a completion record may well be a mistake, such as 12d for 12h, where
// there is no other period to compare it with. The periods of daily and weekly jobs are shorter.
const LongPeriod = 7 * 24 * time.Hour
