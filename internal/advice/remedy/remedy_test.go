package remedy_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

func TestMain(m *testing.M) { redistest.VerifyNoLeaks(m) }

// An answer is an error of Redis.
type answer string

func (a answer) Error() string { return string(a) }
func (answer) RedisError()     {}

func TestTheRemedySuitsTheErrorAndTheClient(t *testing.T) {
	noAnswer := &transport.TimeoutError{Missing: transport.NoAnswer}
	for _, c := range []struct {
		kind transport.Kind
		err  error
		want string
	}{
		{transport.Plain, answer("MOVED 1 a:1"), "NewClusterClient"},
		{transport.Plain, answer("CLUSTERDOWN Hash slot not served"), "NewClusterClient"},
		{transport.Plain, answer("CROSSSLOT Keys in request don't hash to the same slot"), "NewClusterClient"},
		{transport.Cluster, answer("CLUSTERDOWN Hash slot not served"), "masters of the Cluster are missing"},
		{transport.Sentinel, errors.New("all sentinels specified in configuration are unreachable: " +
			"ERR unknown command 'sentinel', with args beginning with: "), "not to a Sentinel"},
		{transport.Sentinel, errors.New("all sentinels specified in configuration are unreachable: redis: nil"), "no such master"},
		{transport.Sentinel, errors.New("all sentinels specified in configuration are unreachable: EOF"), "the Sentinels run"},
		{transport.Sentinel, errors.New("all sentinels specified in configuration are unreachable: " +
			"tls: failed to verify certificate: x509: certificate signed by unknown authority"), "RootCAs"},
		{transport.Plain, errors.New("x509: certificate is valid for a, not b"), "ServerName"},
		{transport.Plain, errors.New("x509: certificate has expired or is not yet valid: current time"), "renew"},
		{transport.Plain, errors.New("remote error: tls: certificate required"), "wants a client certificate"},
		{transport.Plain, errors.New("remote error: tls: expired certificate"), "refuses the client's certificate"},
		{transport.Cluster, answer("MOVED 1 a:1"), "CLUSTER NODES"},
		{transport.Cluster, answer("ERR Script attempted to write while the cluster is down"), "CLUSTER NODES"},
		{transport.Plain, &transport.ReplicasError{}, "MinReplicas"},
		{transport.Sentinel, fmt.Errorf("%w: %w", health.ErrUnconfirmed, noAnswer), "MinReplicas"},
		{transport.Plain, answer("ERR unknown command `WAIT`, with args beginning with: `1`"), "MinReplicas"},
		{transport.Sentinel, &transport.TimeoutError{Missing: transport.NoConnection, Cause: redis.ErrPoolTimeout}, "ReadTimeout"},
		{transport.Plain, noAnswer, "the server hangs, is busy or is far away: check it, or raise Config.NodeTimeout"},
		{transport.Plain, errors.New("EOF"), "a proxy, such as HAProxy, check that it has a backend"},
		{transport.Sentinel, errors.New("connect: connection refused"), "wait for their failover"},
		{transport.Sentinel, noAnswer, "each Sentinel"},
		{transport.Sentinel, noAnswer, "retry or raise Config.NodeTimeout"},
		{transport.Plain, &transport.ReplicasError{}, "ReadTimeout, half of which caps WAIT"},
		{transport.Plain, fmt.Errorf("%w: %w", transport.ErrWaitFailed, answer("ERR not here")), "needs the command WAIT"},
		{transport.Plain, fmt.Errorf("in other words: %w", noAnswer), "raise Config.NodeTimeout"},
		{transport.Plain, &transport.TimeoutError{LimitBy: transport.ByReadTimeout, Cause: io.EOF}, "only slow, raise ReadTimeout"},
		{transport.Plain, &transport.TimeoutError{LimitBy: transport.ByLease}, "only slow, raise Config.TTL"},
		{transport.Plain, &transport.TimeoutError{LimitBy: transport.ByLease, Cause: errors.New("no such host")}, "host name"},
		{transport.Plain, &transport.TimeoutError{Missing: transport.NoFreeConnection}, "uses all connections"},
		{transport.Plain, answer("ERR This Redis command is not allowed from script"), "set Config.NoFencing"},
		{transport.Plain, answer("ERR Error running script (call to 6b1b): @user_script:2: ERR unknown command `TIME`"), "need TIME"},
		{transport.Plain, answer("ERR INFO server hides uptime_in_seconds"), "only then leave the guard out"},
		{transport.Ring, &transport.ShardDownError{}, "cannot be locked elsewhere"},
		{transport.Ring, transport.ErrRenamedKey, "instead of the hook"},
		{transport.Unknown, answer("NOPERM User app has no permissions to run the 'wait' command"), "SETUSER app +"},
	} {
		client := &transport.Client{Kind: c.kind, Settings: transport.Settings{UsesSentinels: c.kind == transport.Sentinel}}
		advice, _ := remedy.Split(remedy.Explain(c.err, client, "job", remedy.Role{}))
		require.Contains(t, advice.String(), c.want, c.err)
	}
}

func TestTheLibrarysWordsInAnotherErrorGetNoRemedy(t *testing.T) {
	for _, text := range []string{"no answer within 1s", "a hook renames keys", health.ErrUnconfirmed.Error()} {
		require.Zero(t, remedy.For(errors.New("my hook: "+text), &transport.Client{}, "job"))
	}
}

func TestErrorsDoNotWaitForATokenService(t *testing.T) {
	calls := 0
	c := &transport.Client{Kind: transport.Plain}
	c.Settings.Login.Provider = func() (string, string) {
		calls++
		time.Sleep(time.Second)
		return "app", "secret"
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		for range 100 {
			require.ErrorContains(t, remedy.Explain(answer("NOPERM"), c, "job", remedy.Role{}), "SETUSER '<user>'")
		}
		require.LessOrEqual(t, time.Since(began), 20*time.Millisecond)
		time.Sleep(time.Second)
		require.ErrorContains(t, remedy.Explain(answer("NOPERM"), c, "job", remedy.Role{}), "SETUSER app")
		require.Equal(t, 1, calls)
	})
}

func TestOnlyAServerAmongOthersGetsTheConditionsOfARestart(t *testing.T) {
	const short = "no server listens there: check the address and that Redis is running"
	refused := errors.New("connect: connection refused")
	for _, err := range []error{refused, &transport.TimeoutError{Missing: transport.NoConnection, Cause: refused}} {
		for _, usesTLS := range []bool{false, true} {
			client := &transport.Client{Kind: transport.Plain, Settings: transport.Settings{UsesTLS: usesTLS}}
			require.Equal(t, short, remedy.For(err, client, "job").String())
			inQuorum := remedy.For(err, client, "job").WithRole(remedy.Role{InQuorum: true}).String()
			require.Contains(t, inQuorum, "longest TTL")
			require.NotRegexp(t, `replica|failover|\. `, inQuorum)
			client.Kind = transport.Cluster
			require.Regexp(t, "only as a replica.*longest TTL", remedy.For(err, client, "job").String())
		}
	}
}

func TestTurningTLSOffIsTheLastRemedyForAServerThatHangs(t *testing.T) {
	client := &transport.Client{Kind: transport.Plain, Settings: transport.Settings{UsesTLS: true}}
	for _, err := range []error{context.DeadlineExceeded, &transport.TimeoutError{Missing: transport.NoConnection}} {
		require.Regexp(t, `check .*\. If the server does not use TLS.*leave out TLSConfig$`, remedy.For(err, client, "job").String())
	}
}
