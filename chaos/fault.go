package chaos

import (
	"context"
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/server"
)

// A Fault is a failure that can be injected into a [World]. Faults are values: they can be listed,
// compared and printed. Programs can define faults of their own.
type Fault interface {
	// Row returns the fault's row in the matrix.
	Row() history.Row

	// String describes the fault, such as "slow (50ms) on node 2".
	String() string

	// Target returns the name of the node or the client that the fault acts on; the other is "".
	Target(w World) (node, client string)

	// Breaks returns the assumption of the protocol that the fault breaks, or "".
	Breaks() history.Assumption

	// Inject injects the fault. heal, which is not nil if err is nil, ends the fault. It may be
	// retried until it succeeds, and then not be called again. If w does not support the fault, the
	// error is ErrUnsupported.
	Inject(ctx context.Context, w World) (heal func(context.Context) error, err error)
}

// ErrUnsupported is returned for a fault that a World does not support.
var ErrUnsupported = server.ErrUnsupported

// A Kind makes random faults of one [history.Row]. A nemesis chooses among kinds.
type Kind struct {
	Row history.Row

	// Weight is the relative frequency of the kind; 0 means 1.
	Weight int

	// Destructive is set if the faults destroy data other than that of locks, as FLUSHALL does.
	Destructive bool

	// New returns a random fault for the given numbers of nodes and clients, or nil if there is no
	// target for it.
	New func(r *rand.Rand, nodes, clients int, lease time.Duration) Fault
}

var packagePath = reflect.TypeFor[Kind]().PkgPath()

// isBuiltIn reports whether this package defines f. A program's fault may do more than its row says.
func isBuiltIn(f Fault) bool { return reflect.TypeOf(f).PkgPath() == packagePath }

// byValue returns the fault that f points to if this package defines that, and otherwise f.
func byValue(f Fault) Fault {
	if pointer := reflect.ValueOf(f); pointer.Kind() == reflect.Pointer && pointer.Type().Elem().PkgPath() == packagePath {
		return pointer.Elem().Interface().(Fault)
	}
	return f
}
