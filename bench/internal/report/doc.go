// Package report writes the results of a run as a full report with figures, as a summary, and as JSON.
package report
