package chaoscmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// finish prints and writes the report, and returns an error with its exit code.
func finish(cmd *cli.Command, result *report.Report) error {
	out := cmd.Root().Writer
	// The files come first, so that the verdict ends the output.
	err := writeReport(out, cmd.String("report"), result)
	if err != nil { // The headline must agree with the exit code.
		result.Doubts = append(result.Doubts, "The report could not be written")
	}
	err = errors.Join(err, result.WriteText(out))
	switch {
	case !result.OK() && err != nil:
		return exit.Errorf(ExitViolation, "%v", err)
	case !result.OK():
		return &exit.Error{Code: ExitViolation} // the report has described it
	case err != nil:
		return NoRun(err)
	}
	played := slices.ContainsFunc(result.Scenarios, func(s report.Scenario) bool { return s.Outcome != report.NotRun })
	switch {
	case played && (result.OnlyScenarios || result.Stopped != ""): // the scenarios have checked locks under faults
	case result.OnlyScenarios:
		return NoRun(errors.New("no scenario was run: the report says why"))
	case result.Counts["acquired"] == 0:
		return NoRun(errors.New("the run ended before a lock was acquired: nothing was checked under faults"))
	}
	if slices.ContainsFunc(result.Findings, report.Finding.Unsafe) {
		return NoRun(errors.New("a setting of the servers is unsafe: correct it, and repeat the run"))
	}
	if result.Conclusion() == report.Inconclusive {
		return &exit.Error{Code: ExitNoRun} // the report has said why
	}
	return nil
}

// jsonName returns the name of the JSON file next to a report.
func jsonName(name string) string { return strings.TrimSuffix(name, ".html") + ".json" }

// checkReport checks before the run that the report can be written.
func checkReport(name string) error {
	if name == "" {
		return nil
	}
	for _, name := range []string{name, jsonName(name)} {
		_, missing := os.Stat(name)
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o666)
		if err != nil {
			return fmt.Errorf("the report cannot be written: %w; choose another file with --report, or --report \"\" for none", err)
		}
		_ = file.Close()
		if missing != nil {
			_ = os.Remove(name)
		}
	}
	return nil
}

// writeReport writes the report as HTML, and as JSON next to it.
func writeReport(out io.Writer, name string, result *report.Report) error {
	if name == "" {
		return nil
	}
	jsonFile := jsonName(name)
	for _, f := range []struct {
		name  string
		write func(io.Writer) error
	}{{name, result.WriteHTML}, {jsonFile, result.WriteJSON}} {
		file, err := os.Create(f.name)
		if err != nil {
			return fmt.Errorf("the report: %w", err)
		}
		if err := errors.Join(f.write(file), file.Close()); err != nil {
			return fmt.Errorf("the report %s: %w", f.name, err)
		}
	}
	_, err := fmt.Fprintf(out, "report: %s, %s\n", name, jsonFile)
	return err
}
