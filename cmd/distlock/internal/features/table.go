package features

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// beyondReach are the last rows of the table.
var beyondReach = []Row{
	{Name: "failover", Result: NotTried, Detail: "check cannot cause one: see the row recovery and the findings, and try one on a staging server"},
	{Name: "restart", Result: NotTried, Detail: "check cannot cause one: see the row recovery, and the findings"},
}

// WriteTable writes the report in Markdown. version is that of distlock, and deployment the kind of the servers.
func (r Report) WriteTable(w io.Writer, version, deployment string) error {
	products := slices.Compact(slices.Sorted(slices.Values(r.Servers)))
	var b strings.Builder
	fmt.Fprintf(&b, "distlock %s on %s: %s\n\n", version, deployment, strings.Join(products, ", "))
	const line = "| %-13s | %-9s | %s |\n"
	fmt.Fprintf(&b, line, "feature", "result", "detail")
	fmt.Fprintf(&b, line, strings.Repeat("-", 13), strings.Repeat("-", 9), "------")
	for _, row := range slices.Concat(r.Rows, beyondReach) {
		fmt.Fprintf(&b, line, row.Name, row.Result, row.Detail)
	}
	_, err := fmt.Fprintln(w, b.String())
	return err
}
