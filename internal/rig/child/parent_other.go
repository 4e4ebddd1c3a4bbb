//go:build !linux

package child

import "os/exec"

func endWithParent(*exec.Cmd) {}
