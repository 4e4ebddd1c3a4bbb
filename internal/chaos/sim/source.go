package sim

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"sync"
)

// A source is the source of randomness for lock tokens. Each worker has a seeded stream of its own,
// so its tokens do not depend on the order in which goroutines run. All other goroutines share one
// stream.
type source struct {
	mu          sync.Mutex
	shared      *rand.PCG
	byGoroutine map[string]*rand.PCG // by goroutine name
}

func newSource(seed uint64) *source {
	return &source{shared: rand.NewPCG(seed, 0x70c), byGoroutine: make(map[string]*rand.PCG)}
}

// assign makes stream the source for the calling goroutine.
func (s *source) assign(stream *rand.PCG) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byGoroutine[goroutine()] = stream
}

// Read implements io.Reader.
func (s *source) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stream := s.byGoroutine[goroutine()]
	if stream == nil {
		stream = s.shared
	}
	for i := 0; i < len(p); i += 8 {
		var word [8]byte
		binary.LittleEndian.PutUint64(word[:], stream.Uint64())
		copy(p[i:], word[:])
	}
	return len(p), nil
}

// goroutine returns a unique name of the calling goroutine, such as "goroutine 7", from the first
// line of its stack trace.
func goroutine() string {
	var buf [64]byte
	name, _, _ := bytes.Cut(buf[:runtime.Stack(buf[:], false)], []byte(" ["))
	return string(name)
}
