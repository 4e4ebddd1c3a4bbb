package report

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/lilith/distlock/bench/internal/figure"
)

// File names of a report.
const (
	MarkdownFile = "REPORT.md"
	SummaryFile  = "SUMMARY.md"
	ResultsFile  = "results.json"
)

// Write writes the full report with its figures, the summary and the results to dir. It creates dir
// if necessary, and does not remove other files.
func (r *Record) Write(dir string) error {
	figures, err := figure.All(r.Results)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("the report's directory: %w", err)
	}
	return errors.Join(
		writeFigures(dir, figures),
		writeFile(filepath.Join(dir, MarkdownFile), func(w io.Writer) error { return r.WriteMarkdown(w, figures) }),
		writeFile(filepath.Join(dir, SummaryFile), r.WriteSummary),
		writeFile(filepath.Join(dir, ResultsFile), r.Save))
}

// WriteCommitted writes the files that the repository keeps to dir, which must exist: the summary
// as its report, the figures, and the results.
func (r *Record) WriteCommitted(dir string) error {
	figures, err := figure.All(r.Results)
	if err != nil {
		return err
	}
	return errors.Join(
		writeFigures(dir, figures),
		writeFile(filepath.Join(dir, MarkdownFile), r.WriteSummary),
		writeFile(filepath.Join(dir, ResultsFile), r.Save))
}

func writeFigures(dir string, figures []figure.Figure) error {
	for _, f := range figures {
		if err := os.WriteFile(filepath.Join(dir, f.File), f.SVG, 0o644); err != nil {
			return fmt.Errorf("a figure of the report: %w", err)
		}
	}
	return nil
}

func writeFile(name string, write func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return fmt.Errorf("the report: %w", err)
	}
	if err := errors.Join(write(f), f.Close()); err != nil {
		return fmt.Errorf("the report %s: %w", name, err)
	}
	return nil
}
