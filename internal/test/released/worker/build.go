package worker

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A version is the working tree, or a commit in the history of the repository.
const (
	Current = "current"
	Release = "43241fbc" // the last release
)

// The commits of the first two stored formats, which have neither permits nor readers.
const (
	Format1 = "ac75b9d"
	Format2 = "83829cb"
)

// Quickly are the compiler's flags for code whose speed does not matter. Do not apply them to a dependency or to the
// working tree's library, because Go would compile those again instead of taking them from its cache.
const Quickly = "-l -dwarf=false"

// Build builds this tree's worker with the library of a version. It returns the path of the program, which is in dir.
func Build(version, dir string) (string, error) {
	root, err := Source(Current)
	if err != nil {
		return "", err
	}
	source, err := Source(version)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "worker-"+version)
	args := []string{"build", "-o", path, "-ldflags=-w", "-gcflags=" + Quickly}
	if version != Current {
		args = append(args, "-gcflags=github.com/lilith/distlock/...="+Quickly)
	}
	if version == Release { // The working tree's dependencies are compiled already.
		args = append(args, "-modfile="+filepath.Join(root, "go.mod"))
	}
	program := filepath.Join(root, "internal/test/released/worker/program")
	args = append(args, filepath.Join(program, "main.go"))
	if version != Format1 && version != Format2 {
		args = append(args, filepath.Join(program, "format3.go"))
	}
	return path, run(source, "go", args...)
}

// Source returns a folder with the files of a version. Those of a commit stay in the user's cache, because Go's build
// cache serves only a build in the same folder.
func Source(version string) (string, error) {
	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", err
	}
	root := filepath.Dir(strings.TrimSpace(string(goMod)))
	if version == Current {
		return root, nil
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	source := filepath.Join(cache, "distlock", version)
	if _, err := os.Stat(source); err == nil {
		return source, nil
	}
	return source, checkOut(root, version, source)
}

// checkOut writes the files of a commit to the folder source, which appears only when it is complete.
func checkOut(root, commit, source string) error {
	if err := os.MkdirAll(filepath.Dir(source), 0o750); err != nil {
		return err
	}
	partial, err := os.MkdirTemp(filepath.Dir(source), commit+"-")
	if err != nil {
		return err
	}
	archive := partial + ".tar"
	defer os.RemoveAll(partial)
	defer os.Remove(archive)
	if err := run(root, "git", "archive", "--output", archive, commit); err != nil {
		return fmt.Errorf("the history lacks commit %s; in a shallow clone, run git fetch --unshallow: %w", commit, err)
	}
	if err := run(partial, "tar", "-xf", archive); err != nil {
		return err
	}
	if err := os.Rename(partial, source); !errors.Is(err, fs.ErrExist) { // another test may have been quicker
		return err
	}
	return nil
}

func run(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w\n%s", name, args, err, out)
	}
	return nil
}
