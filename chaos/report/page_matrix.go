package report

import (
	"math/bits"

	"github.com/lilith/distlock/chaos/history"
)

// A pageMatrix is the fault matrix as a table. Notes explain the unreached cells.
type pageMatrix struct {
	Columns     []string
	Rows        []pageRow
	Notes       []pageNote
	Reached, Of int
}

// A pageRow is one row of the matrix. If no cell was reached, it has a Reason instead of cells.
type pageRow struct {
	Name, Meaning, Reason string
	Injected              int
	Cells                 []pageCell
}

// A pageCell is one cell of the matrix. Note is the number of its note; 0: none.
type pageCell struct{ Count, Shade, Note int }

// A pageNote is a reason that unreached cells refer to by its number.
type pageNote struct {
	Number int
	Text   string
}

// newPageMatrix returns the table of r's matrix.
func newPageMatrix(r *Report) pageMatrix {
	var m pageMatrix
	m.Reached, m.Of = r.reached()
	for _, c := range history.Columns() {
		m.Columns = append(m.Columns, c.String())
	}
	injected, counts := r.faultCounts(), r.matrix()
	for _, row := range history.Rows() {
		p := pageRow{Name: r.faultName(row), Meaning: r.faultMeaning(row), Injected: injected[row]}
		for _, n := range counts[row] {
			p.Cells = append(p.Cells, pageCell{Count: n, Shade: shade(n)})
		}
		m.Rows = append(m.Rows, p)
	}
	numbers := make(map[string]int)
	for _, g := range r.gaps() {
		if g.Whole {
			m.Rows[g.Row].Cells, m.Rows[g.Row].Reason = nil, g.Reason
			continue
		}
		if numbers[g.Reason] == 0 {
			numbers[g.Reason] = len(numbers) + 1
			m.Notes = append(m.Notes, pageNote{numbers[g.Reason], g.Reason})
		}
		m.Rows[g.Row].Cells[g.Column].Note = numbers[g.Reason]
	}
	return m
}

// shade returns the shade of a cell, from 0 to 4. Each factor of eight adds one.
func shade(n int) int { return min(4, (bits.Len(uint(n))+2)/3) }
