package server

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"
)

// Erase implements [Server].
func (p *Process) Erase() error { return RemoveAll(p.data()) }

// Restore implements [Server].
func (p *Process) Restore() error {
	if _, err := os.Stat(p.older()); err != nil {
		return ErrNoSnapshot
	}
	if err := p.Erase(); err != nil {
		return err
	}
	return os.CopyFS(p.data(), os.DirFS(p.older()))
}

// Remember copies the append-only files while the server writes them. When it loads the copy, the
// server ignores a truncated command or transaction at the end.
func (p *Process) Remember(ctx context.Context) error {
	for {
		err := p.copyData()
		if !errors.Is(err, errRewritten) {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
}

var errRewritten = errors.New("the append-only files were rewritten meanwhile")

// copyData copies the data directory to older. If it fails, older is unchanged.
func (p *Process) copyData() error {
	before := p.manifest()
	fresh := p.older() + ".new"
	if err := RemoveAll(fresh); err != nil {
		return err
	}
	err := os.CopyFS(fresh, os.DirFS(p.data()))
	if errors.Is(err, os.ErrNotExist) || !bytes.Equal(before, p.manifest()) {
		return errRewritten
	}
	if err != nil {
		return err
	}
	if err := RemoveAll(p.older()); err != nil {
		return err
	}
	return os.Rename(fresh, p.older())
}

// manifest returns the manifest of the append-only files. Redis has one since version 7. Earlier
// versions have a single file, which a rewrite replaces.
func (p *Process) manifest() []byte {
	if text, err := os.ReadFile(filepath.Join(p.data(), "appendonlydir", "appendonly.aof.manifest")); err == nil {
		return text
	}
	return nil
}

// RemoveAll removes a directory. It retries, because the child of a killed server may still write
// to it for a moment.
func RemoveAll(dir string) error {
	var err error
	for range 50 {
		if err = os.RemoveAll(dir); err == nil {
			return nil
		}
		time.Sleep(20 * time.Millisecond)
	}
	return err
}
