//go:build integration && unix

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/completion"
	"github.com/lilith/distlock/internal/test/tier"
)

// askShell has a program for each shell. It loads the file "script", and prints a line for each
// completion of the command line in $LINE.
var askShell = map[string]string{
	"bash": `source ./script
read -ra COMP_WORDS <<<"$LINE"
[[ $LINE != *' ' ]] || COMP_WORDS+=('')
COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
[[ $(complete -p distlock) == *'-o default -F _distlock distlock' ]] || exit
default=on
compopt() { default=off; }
_distlock distlock "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}"
[[ ${#COMPREPLY[@]} != 0 || $default == off ]] || ls -dp -- "${COMP_WORDS[COMP_CWORD]}"* 2>/dev/null
printf '%s\n' "${COMPREPLY[@]}"`,

	// zsh completes only on a terminal. The widget puts all completions into the command line, and
	// zsh follows the last one with "=" if it takes a value.
	"zsh": `zmodload zsh/zpty
cat >setup <<'END'
autoload -U compinit && compinit -u -D
source ./script
all() { _main_complete; compstate[insert]=all }
finish() { print -r -- ${${BUFFER#"${LINE% *}"}%=} >reply; exit }
zle -C all complete-word all; zle -N finish; bindkey '^I' all '^G' finish
PS1='ready> '
END
zpty inner zsh -fi
zpty -w inner 'source ./setup'
zpty -r inner seen '*ready> *'
zpty -wn inner "$LINE"$'\t\a'
zpty -r inner >/dev/null
cat reply`,

	"fish": `source ./script; complete -C "$LINE" | cut -f 1`,
}

// The test skips a shell that is missing, except with the tag long.
func TestShellsCompleteTheCommandLine(t *testing.T) {
	for _, shell := range completion.Shells {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(shell); err != nil && !tier.Long {
				t.Skip(err)
			}
			code, script, stderr := inProcess("completion", shell)
			require.Zero(t, code, stderr)
			dir := t.TempDir()
			require.NoError(t, os.Mkdir(filepath.Join(dir, "bin"), 0o700))
			for name, text := range map[string]string{
				"script": script, "authority.pem": "", "bin/nightly-job": "#!/bin/sh\n", "bin/distlock": "#!/bin/sh\n>started\n",
			} {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
			}
			for line, want := range map[string][]string{
				"distlock r":                            {"release", "run"},
				"distlock run --t":                      {"--timeout", "--ttl"},
				"distlock run --node a --quiet --no":    {"--no-fencing", "--no-recovery", "--node", "--node-timeout"},
				"distlock release --t":                  {"--token"},
				"distlock chaos --sim":                  {"--simulate"},
				"distlock check --cacert auth":          {"authority.pem"},
				"distlock chaos --report auth":          {"authority.pem"},
				"distlock run --key ":                   nil,
				"distlock run --key k -- nightly-j":     {"nightly-job"},
				"distlock run --key k -- nightly-job a": {"authority.pem"},
				"distlock run --key k -- ./bi":          {"./bin/"},
				"distlock completion z":                 {"zsh"},
			} {
				require.Equal(t, want, complete(t, shell, dir, line), line)
			}
			require.NoFileExists(t, filepath.Join(dir, "started"), "the script has started distlock")
		})
	}
}

// complete returns the sorted completions of line, with dir as the home directory and its bin first in PATH.
func complete(t *testing.T, shell, dir, line string) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, shell, "-c", askShell[shell])
	cmd.Dir, cmd.Env = dir, []string{"LINE=" + line, "HOME=" + dir, "TERM=xterm", "PATH=" + dir + "/bin:" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	found := slices.Sorted(strings.FieldsSeq(string(out)))
	if shell == "fish" { // it also offers words that only contain the typed letters
		typed := line[strings.LastIndex(line, " ")+1:]
		found = slices.DeleteFunc(found, func(word string) bool { return !strings.HasPrefix(word, typed) })
	}
	return found
}
