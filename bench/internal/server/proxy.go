package server

import (
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"os/exec"
	"time"

	"github.com/lilith/distlock/internal/rig/child"
)

// A Proxy simulates a Network in front of a server. It runs in a process of its own, so that a
// contestant's use of processors does not change the delays.
//
// It records how long each reply really took, from the arrival of the request until the reply was
// sent. This includes the server's work and delays of a busy machine. BestOfDraws in package
// contest is computed from these times.
type Proxy struct {
	cmd  *exec.Cmd
	end  *rpc.Client
	addr string
}

// NewProxy starts a proxy for target, "host:port", on a free port of 127.0.0.1. The program must
// call [Relay] at its start.
func NewProxy(target string, network Network) (*Proxy, error) {
	if os.Getenv(relayVariable) != "" {
		return nil, errors.New("a proxy was started by a program that does not call server.Relay first")
	}
	program, err := Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), relayVariable+"="+target)
	cmd.Stderr = os.Stderr
	child.Detach(cmd) // it ends with this process, which closes its standard input
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Proxy{cmd: cmd, end: rpc.NewClient(pipes{out, in})}
	err = errors.Join(p.end.Call("Relay.Addr", struct{}{}, &p.addr), p.end.Call("Relay.Set", network, nil))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("no proxy: %w", err), p.Close())
	}
	return p, nil
}

// Addr returns the address as host:port.
func (p *Proxy) Addr() string { return p.addr }

// Delays returns the durations of all replies so far.
func (p *Proxy) Delays() ([]time.Duration, error) {
	var delays []time.Duration
	err := p.end.Call("Relay.Delays", struct{}{}, &delays)
	return delays, err
}

// Close ends the process and its connections.
func (p *Proxy) Close() error {
	return errors.Join(p.end.Close(), p.cmd.Wait()) // the process ends when its standard input is closed
}
