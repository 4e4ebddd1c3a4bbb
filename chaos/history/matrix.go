package history

import (
	"encoding/json"
	"fmt"
)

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

// CanMeet reports whether the operation can meet a fault of the row. The guarded resource is not in
// Redis, so it meets only the faults of clients.
func (c Column) CanMeet(r Row) bool { return c != FenceColumn || r.Traits().OfClient }

// Columns returns all columns in their order.
func Columns() []Column {
	all := make([]Column, numColumns)
	for i := range all {
		all[i] = Column(i)
	}
	return all
}

// A Matrix counts, for each fault and operation, how often the operation has met the fault:
// Matrix[row][column]. chaos.Reached says what that takes.
type Matrix [numRows][numColumns]int

// Add adds the counts of other.
func (m *Matrix) Add(other *Matrix) {
	for r := range m {
		for c := range m[r] {
			m[r][c] += other[r][c]
		}
	}
}

// MarshalJSON writes the matrix with the names of its rows and columns:
// {"crash":{"acquire":7,…},…}. So reports stay readable when rows or columns are added.
func (m Matrix) MarshalJSON() ([]byte, error) {
	named := make(map[string]map[string]int, numRows)
	for r, cells := range m {
		named[traits[r].Name] = make(map[string]int, numColumns)
		for c, n := range cells {
			named[traits[r].Name][columnNames[c]] = n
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
