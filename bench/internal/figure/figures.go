package figure

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lilith/distlock/bench/internal/contest"
)

// A Figure is an image with its position in the report.
type Figure struct {
	Chapter  string
	Workload string // name of the workload; "": at the start of the chapter
	File     string
	Alt      string // alternative text
	SVG      []byte
}

// All draws all figures for the results.
func All(results []*contest.Result) ([]Figure, error) {
	var d drawer
	for _, chapter := range contest.Chapters(results) {
		d.chapter = chapter.Name
		d.add("", "loads", chapter.Name, "calls that succeed in time, by offered load")(Loads(chapter.Results))
		if name := chapter.Results[0].Workload.Series.Curve; name != "" { // a curve has a chapter of its own
			d.add("", "curve", name, name)(Curve(chapter.Results))
		}
		for _, r := range chapter.Results {
			w := r.Workload
			if w.Draw.Latency {
				d.add(w.Name, "latency", w.Name, "latency: "+w.Title)(Latency(r))
			}
		}
	}
	return d.all, d.err
}

// A drawer collects figures.
type drawer struct {
	chapter string
	all     []Figure
	err     error
}

// add returns a function that adds an image. It ignores empty images.
func (d *drawer) add(workload, kind, name, alt string) func([]byte, error) {
	return func(svg []byte, err error) {
		if err != nil {
			d.err = errors.Join(d.err, fmt.Errorf("%s of %s: %w", kind, name, err))
			return
		}
		if svg != nil {
			d.all = append(d.all, Figure{d.chapter, workload, kind + "-" + slug(name) + ".svg", alt, svg})
		}
	}
}

// slug converts a name to a file name.
func slug(name string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(name), func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9')
	}), "-")
}
