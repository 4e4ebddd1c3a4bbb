package redisserver

import (
	"fmt"
	"math/rand/v2"
	"net"
)

// A Port is a TCP port of 127.0.0.1 that ReservePort gives to nobody else, in any process, until it
// is released. Connections to it are refused unless its owner listens.
type Port struct {
	Number      int
	reservation net.PacketConn // the UDP port of the same number, which Redis does not use
}

// ReservePort returns an unused port. It is below those that systems give to connections and to
// listeners without a port, and so is the bus port of a Cluster node, 10000 higher.
func ReservePort() (*Port, error) {
	const first, last = 11000, 20999
	var err error
	for range 1000 {
		p := &Port{Number: first + rand.IntN(last-first+1)}
		if err = p.reserve(); err == nil {
			return p, nil
		}
	}
	return nil, fmt.Errorf("no free port from %d to %d: %w", first, last, err)
}

func (p *Port) reserve() (err error) {
	if p.reservation, err = net.ListenPacket("udp", p.Addr()); err != nil {
		return err
	}
	if err = p.probe(); err != nil {
		p.Release()
	}
	return err
}

// probe returns an error if the TCP port is in use: other programs do not know about reservations.
func (p *Port) probe() error {
	listener, err := net.Listen("tcp", p.Addr())
	if err != nil {
		return err
	}
	_ = listener.Close()
	// A child process that was forked meanwhile has a copy of the listener until its exec.
	if conn, err := net.Dial("tcp", p.Addr()); err == nil {
		_ = conn.Close()
		return fmt.Errorf("%s still accepts connections", p.Addr())
	}
	return nil
}

// Addr returns host:port.
func (p *Port) Addr() string { return fmt.Sprintf("127.0.0.1:%d", p.Number) }

// Release ends the reservation.
func (p *Port) Release() { _ = p.reservation.Close() }
