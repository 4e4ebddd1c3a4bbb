package private

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// A Fact is one that travels both in a field and in its former channel, until the two have been compared.
type Fact int

// The facts.
const (
	HeldSince Fact = iota
	IsAutomatic
	LeaseLeft
	SeeksOwner
	Suspected
	SkipsIfHeld
	NestedReader
	WaitOver
	Glossary
	Dialer
)

// counts maps the file that CROSSCHECK_FILE names, so that the counts of a killed process are kept. For each fact it has
// the comparisons, those of a value that is not zero, and the differences.
var counts = sync.OnceValue(func() *[16][3]atomic.Int64 {
	local := new([16][3]atomic.Int64)
	file, err := os.OpenFile(os.Getenv("CROSSCHECK_FILE"), os.O_RDWR, 0)
	if err != nil {
		return local
	}
	defer file.Close()
	data, err := syscall.Mmap(int(file.Fd()), 0, int(unsafe.Sizeof(*local)), syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	return (*[16][3]atomic.Int64)(unsafe.Pointer(&data[0]))
})

// Crosscheck counts a comparison of the field of a fact with its former channel, and panics if they differ.
func Crosscheck[T comparable](f Fact, field, former T) {
	var zero T
	counts()[f][0].Add(1)
	if former != zero {
		counts()[f][1].Add(1)
	}
	if field != former {
		counts()[f][2].Add(1)
		panic(fmt.Sprintf("fact %d is %v in its field, and %v in its former channel", f, field, former))
	}
}
