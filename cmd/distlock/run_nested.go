package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
)

// A run inside a run of the same key must not wait, because the outer run waits for it. It must not
// skip its work either, because the outer run would count that as done. So it gets the lock at once,
// as a further reader or with a free permit, or it fails. It does not even wait for the permit of a
// third run, which may itself be waiting for an inner run.
//
// The environment only says which leases to look for. The servers decide: the outer run may have
// ended, or may use other servers.

// leasesEnv lists the leases of all runs around a process, outermost first and separated by spaces.
// Each is keyID, ":" and the token. DISTLOCK_KEY and DISTLOCK_TOKEN describe only the innermost one.
const leasesEnv = "DISTLOCK_LEASES"

// keyID returns a short name without spaces for a key in Redis, which may be long and have any bytes.
func keyID(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:8])
}

// inheritedLeases returns the entries of leasesEnv.
func inheritedLeases() []string { return strings.Fields(os.Getenv(leasesEnv)) }

// leasesWith returns the value of leasesEnv for a command that runs under h.
func leasesWith(h *distlock.Handle) string {
	return strings.Join(append(inheritedLeases(), keyID(scripts.PermitKey(h.Key(), h.Permit()))+":"+h.Token()), " ")
}

// An outerLease is an inherited lease on a permit that this run could take. Permit 0 is the key.
type outerLease struct{ key, token string }

// outerLeases returns the inherited leases on the first permits of key.
func outerLeases(key string, permits int) (outer []outerLease) {
	for _, lease := range inheritedLeases() {
		id, token, _ := strings.Cut(lease, ":")
		for permit := range permits {
			if permitKey := scripts.PermitKey(key, permit); token != "" && keyID(permitKey) == id {
				outer = append(outer, outerLease{permitKey, token})
			}
		}
	}
	return outer
}

// isNested reports whether an outer run holds one of j.outer. A lease counts if a server has it, and
// the servers that surely lack it are no majority. isNested forgets the other leases, unless silent
// servers may have them. A lease that --keep has left counts too, for as long as the servers have it.
func (j *job) isNested(ctx context.Context) bool {
	for _, lease := range slices.Clone(j.outer) {
		holding, lacking := 0, 0
		call := node.Inspect(&backend.InspectRequest{Limits: j.Limits(), Key: lease.key})
		for _, a := range connect.AskAll(ctx, j.conn.Clients, call) {
			switch {
			case a.Outcome == backend.Unreachable:
			case a.Owner == lease.token || slices.Contains(a.Details().Readers, lease.token):
				holding++
			default:
				lacking++
			}
		}
		switch {
		case lacking >= majority.Of(len(j.conn.Clients)):
			j.outer = slices.DeleteFunc(j.outer, func(l outerLease) bool { return l == lease })
		case holding > 0:
			return true
		}
	}
	return false
}

// refuseNested is a hook for Trace.Attempt. If the lock was refused to a run inside a run of the same
// key, it ends the wait.
func (j *job) refuseNested(e distlock.Event) {
	if !errors.Is(e.Err, distlock.ErrHeld) || !j.isNested(e.Context) {
		return
	}
	held := "holds the lock"
	if j.permits > 1 {
		held = "holds a permit, and no other is free"
	}
	j.giveUp(exit.Usagef("the program was not run: this run is nested in another distlock run of the key %s, which %s\n"+
		"use another --key, or remove one of the two runs", output.Quote(j.Key), held))
}

// A run that skips its work with --held-code 0 exits as one that has done it. An outer run must not record that as a
// success, or the job would be skipped on all machines for the whole period. The inner run tells it through a file,
// because scripts and other programs may stand between the two, and the two may use different servers.

// skipFileEnv names the file that an inner run creates when it skips. The file does not exist otherwise.
const skipFileEnv = "DISTLOCK_SKIP_FILE"

// watchForSkips adds skipFileEnv to the command's environment. The result is to be called once, after the command has ended.
func (j *job) watchForSkips() (hasSkipped func() bool) {
	name, _ := filepath.Abs(filepath.Join(os.TempDir(), "distlock-skip-"+rand.Text())) // The command may change its directory.
	j.command.Env = append(j.command.Env, skipFileEnv+"="+name)
	return func() bool {
		_, err := os.Lstat(name)
		_ = os.Remove(name) // fails for the file of another user
		return err == nil
	}
}

// reportSkip tells the nearest outer run with --once or --keep, if there is one, that this run has not done its work. It
// returns result, or a failure if that run cannot be told.
func reportSkip(result error) error {
	name := os.Getenv(skipFileEnv)
	if name == "" {
		return result
	}
	file, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err == nil {
		_ = file.Close()
	} else if !errors.Is(err, fs.ErrExist) {
		return exit.Errorf(exit.Held, "the key is held, and the outer run would take the exit code 0 for a success: %v\n"+
			"to skip in silence, give the outer run a writable directory in TMPDIR", err)
	}
	return result
}

// isDone reports whether the command, whose result is ended, has succeeded without a skip of an inner run.
func (j *job) isDone(ended error) bool { return succeeded(ended) && !j.innerSkipped }
