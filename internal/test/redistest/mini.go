package redistest

import (
	"crypto/fips140"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// A Mini is an embedded server whose keys a test can read and change without a connection.
type Mini struct {
	*miniredis.Miniredis
	addr string
}

// Addr returns host:port, also on virtual time.
func (m *Mini) Addr() string { return m.addr }

// Minis starts n embedded servers whose keys expire by the clock, and a client in
// default settings for each. They end with the test.
func Minis(tb testing.TB, n int) ([]*Mini, []redis.UniversalClient) {
	tb.Helper()
	servers := make([]*Mini, n)
	clients := make([]redis.UniversalClient, n)
	for i := range servers {
		servers[i] = startMini(tb)
		clients[i] = NewClient(tb, servers[i].Addr())
	}
	return servers, clients
}

func startMini(tb testing.TB) *Mini {
	if isVirtual() {
		s := startVirtual(tb)
		return &Mini{s.mini, s.Addr()}
	}
	m := miniredis.NewMiniRedis()
	m.ClockTTL(true)
	fips140.WithoutEnforcement(func() { require.NoError(tb, m.StartAddr(ClosedAddr(tb))) }) // it names scripts by SHA-1
	tb.Cleanup(m.Close)
	return &Mini{m, m.Addr()}
}
