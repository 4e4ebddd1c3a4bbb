package sloglock_test

import (
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/sloglock"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type line struct {
	Level, Msg, Key, Cause, Error, Duration, Server string
	Keys                                            []string
	Count, Failures                                 int
}

// A fixture is a Locker and its log.
type fixture struct {
	*distlock.Locker
	server memstore.Server
	hooks  *distlock.Trace

	mu      sync.Mutex
	written []line
}

func newFixture(t *testing.T) *fixture {
	f := new(fixture)
	f.hooks = sloglock.New(slog.New(slog.NewJSONHandler(f, nil)))
	var err error
	f.Locker, err = f.server.Locker(distlock.Config{KeyPrefix: "myapp:", Trace: f.hooks})
	require.NoError(t, err)
	return f
}

func (f *fixture) Write(text []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.written = append(f.written, line{})
	return len(text), json.Unmarshal(text, &f.written[len(f.written)-1])
}

func (f *fixture) lines() []line {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.written)
}

// summary returns the level, the message and the cause of each line.
func (f *fixture) summary() (all []string) {
	for _, l := range f.lines() {
		all = append(all, strings.TrimSuffix(l.Level+strings.TrimPrefix(l.Msg, "distlock:")+": "+l.Cause, ": "))
	}
	return all
}
