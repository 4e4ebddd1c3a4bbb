package wording_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/advice/wording"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestAGlossaryChangesTermsAndNoOtherArguments(t *testing.T) {
	advice := wording.Messagef("raise %s%s", wording.TTL, wording.OrSentinel)
	m := wording.Messagef("%q outlives %s: %s", "Config.TTL", wording.NodeTimeout, advice)
	require.Equal(t, `"Config.TTL" outlives Config.NodeTimeout: raise --ttl`,
		m.In(wording.Glossary{wording.TTL: "--ttl", wording.OrSentinel: ""}))
	require.Equal(t, `"Config.TTL" outlives Config.NodeTimeout: raise Config.TTL, or redis.NewFailoverClient`, m.String())
}

func TestAnErrorUnwrapsToItsKind(t *testing.T) {
	kind := errors.New("invalid")
	err := wording.Errorf(kind, "%s is %d", wording.TTL, 0)
	require.EqualError(t, err, "invalid: Config.TTL is 0")
	require.Same(t, kind, errors.Unwrap(err))
	require.EqualError(t, wording.Errorf(nil, "%s is %d", wording.TTL, 0), "Config.TTL is 0")
}

func TestTheStepsOfARemedyAreItsSentencesAndItsCommand(t *testing.T) {
	require.Empty(t, wording.Steps(""))
	require.Equal(t, []string{"set Config.TTL to 1.5s.", `Or delete "a. \"B. C".`, "Or grant:", "ACL SETUSER 'a. B' +get"},
		wording.Steps(`set Config.TTL to 1.5s. Or delete "a. \"B. C". Or grant: ACL SETUSER 'a. B' +get`))
}
