package history

import (
	"encoding/json"
	"fmt"
)

// A Row is a class of faults: a row of the fault matrix.
type Row uint8

// Rows of the fault matrix. Option --faults of "distlock chaos" uses the names that String returns.
const (
	NodeCrash       Row = iota // the process is killed and restarts with its data
	CrashMemoryLost            // the process is killed and restarts without data
	DelayedRestart             // the process is killed and restarts after longer than a lease
	OlderData                  // the process restarts with an older state of its data
	NodeFrozen                 // SIGSTOP: accepts connections and answers nothing
	SlowNode                   // replies are late
	Partition                  // no traffic between the clients and the node
	ReplyLost                  // the request is executed, the reply is lost
	ResetMidReply              // the connection is reset within the reply
	ClockForward               // the node's clock jumps ahead: keys expire early
	ClockBackward              // the node's clock jumps back: keys live longer
	ClockRate                  // the node's clock runs too fast or too slow
	ClientPause                // a client is paused and resumed
	HolderCrash                // a client is killed and releases nothing
	KeysLost                   // FLUSHALL, DEL by an operator, eviction
	ReadOnly                   // READONLY: the address belongs to a replica
	Loading                    // LOADING: the node reads its data
	OutOfMemory                // OOM: at maxmemory
	Misconf                    // MISCONF: snapshots fail
	NoScript                   // SCRIPT FLUSH
	WrongType                  // another program uses the key for another type
	AuthFailure                // NOAUTH, WRONGPASS, NOPERM
	TLSFailure                 // the node's certificate is refused
	HalfOpen                   // connections look established, but are dead
	numRows
)

var rowNames = [numRows]string{
	"crash", "memory-lost", "delayed-restart", "older-data", "frozen", "slow",
	"partition", "reply-lost", "reset-mid-reply", "clock-forward", "clock-backward",
	"clock-rate", "client-pause", "holder-crash", "keys-lost", "readonly", "loading",
	"oom", "misconf", "noscript", "wrongtype", "auth", "tls", "half-open",
}

func (r Row) String() string {
	if r < numRows {
		return rowNames[r]
	}
	return fmt.Sprintf("row(%d)", uint8(r))
}

// MarshalText returns the name of the row.
func (r Row) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses the name of a row.
func (r *Row) UnmarshalText(text []byte) error {
	for i, name := range rowNames {
		if name == string(text) {
			*r = Row(i)
			return nil
		}
	}
	var own uint8 // a row that the program defined, as String formats it
	if n, err := fmt.Sscanf(string(text), "row(%d)", &own); n == 1 && err == nil && Row(own) >= numRows {
		*r = Row(own)
		return nil
	}
	return fmt.Errorf("chaos: unknown fault %q", text)
}

// Rows returns all rows in their order.
func Rows() []Row {
	all := make([]Row, numRows)
	for i := range all {
		all[i] = Row(i)
	}
	return all
}

// A Column is an operation during which a fault occurs: a column of the fault matrix.
type Column uint8

// Columns of the fault matrix.
const (
	AcquireColumn Column = iota
	ExtendColumn
	ReleaseColumn
	WaitColumn    // between the attempts of one acquisition
	RenewalColumn // automatic extension
	FenceColumn   // the guarded resource checks a fencing token
	numColumns
)

var columnNames = [numColumns]string{"acquire", "extend", "release", "wait", "renewal", "fence"}

func (c Column) String() string {
	if c < numColumns {
		return columnNames[c]
	}
	return fmt.Sprintf("column(%d)", uint8(c))
}

// Columns returns all columns in their order.
func Columns() []Column {
	all := make([]Column, numColumns)
	for i := range all {
		all[i] = Column(i)
	}
	return all
}

// A Matrix counts, for each fault and operation, how often the operation was in progress during the
// fault: Matrix[row][column].
type Matrix [numRows][numColumns]int

// Add adds the counts of other.
func (m *Matrix) Add(other *Matrix) {
	for r := range m {
		for c := range m[r] {
			m[r][c] += other[r][c]
		}
	}
}

// Restarts reports whether a node has a new run_id after a fault of the row. A restart guard
// detects such faults, but not FLUSHALL, eviction and deleted keys.
func (r Row) Restarts() bool {
	switch r {
	case NodeCrash, CrashMemoryLost, DelayedRestart, OlderData:
		return true
	default:
		return false
	}
}

// MarshalJSON writes the matrix with the names of its rows and columns:
// {"crash":{"acquire":7,…},…}. So reports stay readable when rows or columns are added.
func (m Matrix) MarshalJSON() ([]byte, error) {
	named := make(map[string]map[string]int, numRows)
	for r, cells := range m {
		named[rowNames[r]] = make(map[string]int, numColumns)
		for c, n := range cells {
			named[rowNames[r]][columnNames[c]] = n
		}
	}
	return json.Marshal(named)
}

// UnmarshalJSON reads what MarshalJSON wrote. An unknown name is an error, because its count would
// be lost.
func (m *Matrix) UnmarshalJSON(text []byte) error {
	var named map[Row]map[string]int
	if err := json.Unmarshal(text, &named); err != nil {
		return err
	}
	*m = Matrix{}
	for row, cells := range named {
		for name, n := range cells {
			c, err := columnOf(name)
			if err != nil {
				return err
			}
			m[row][c] = n
		}
	}
	return nil
}

func columnOf(name string) (Column, error) {
	for c, known := range columnNames {
		if known == name {
			return Column(c), nil
		}
	}
	return 0, fmt.Errorf("chaos: unknown operation %q", name)
}
