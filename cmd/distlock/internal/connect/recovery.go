package connect

import (
	"errors"
	"os"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/input"
)

// NoRecoveryEnv is the variable for --no-recovery. With it, an operator can change all runs of a machine at once.
const NoRecoveryEnv = "DISTLOCK_NO_RECOVERY"

// NoRecoveryFlag returns the flag for Config.NoRecovery. If the flag is not given, it has the value of [NoRecoveryEnv].
func NoRecoveryFlag(category string) cli.Flag {
	return &cli.BoolFlag{
		Category: category, Name: "no-recovery", Sources: cli.NewValueSourceChain(envSource(NoRecoveryEnv)),
		Usage: "turn lock recovery off; after a restart or a failover, new locks are not delayed " +
			"and lost keys are not re-created [$" + NoRecoveryEnv + "]",
	}
}

// An envSource is the name of an environment variable from which a flag gets its value. Unlike the parser's own source, it
// ignores the quotation marks and line ends that environment files leave in a value.
type envSource string

// Lookup implements [cli.ValueSource].
func (v envSource) Lookup() (string, bool) {
	value := input.Bare(os.Getenv(string(v)))
	return value, value != ""
}

func (v envSource) String() string { return "$" + string(v) }

// GoString implements [cli.ValueSource].
func (v envSource) GoString() string { return v.String() }

// InvalidVariable returns the error for the operator if err is the parser's error about [NoRecoveryEnv], and otherwise nil.
// The parser passes that error to no hook, and repeats the value, which may be a misplaced secret.
func InvalidVariable(err error) error {
	text := err.Error()
	if !strings.HasPrefix(text, "could not parse") || !strings.Contains(text, envSource(NoRecoveryEnv).String()) {
		return nil
	}
	return errors.New("the value of " + NoRecoveryEnv + " cannot be read: give 1 or true to turn lock recovery off, or unset it")
}
