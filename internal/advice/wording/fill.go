package wording

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// Width is the most columns that a line for a terminal may have.
const Width = 80

// Fill returns label and text in lines. It breaks before each word that would exceed [Width], and begins
// further lines with indent.
func Fill(label, indent, text string) []string {
	lines := []string{label}
	for i, word := range strings.Split(text, " ") {
		switch line := &lines[len(lines)-1]; {
		case i == 0:
			*line += word
		case utf8.RuneCountInString(*line+word) < Width:
			*line += " " + word
		default:
			lines = append(lines, indent+word)
		}
	}
	return lines
}

// FillFinding returns a finding of Check in lines, which are indented to the end of label. Each step of the remedy
// begins a line. An ACL command stays on one line, so that it can be copied.
func FillFinding(label, problem, remedy string) []string {
	indent := strings.Repeat(" ", utf8.RuneCountInString(label))
	lines := Fill(label, indent, problem)
	for _, step := range Steps(remedy) {
		if strings.HasPrefix(step, aclCommand) {
			lines = append(lines, indent+step)
		} else {
			lines = append(lines, Fill(indent, indent, step)...)
		}
	}
	return lines
}

const aclCommand = "ACL SETUSER "

// sentence matches up to a full stop and a space, or the end. A key in quotation marks may contain those.
var sentence = regexp.MustCompile(`(?s)(?:"(?:[^"\\]|\\.)*"|.)+?(?:\. |$)`)

// Steps splits a remedy into its sentences. An ACL command at its end is a step of its own.
func Steps(remedy string) (steps []string) {
	advice, rule, hasCommand := strings.Cut(remedy, aclCommand)
	for _, s := range sentence.FindAllString(strings.TrimSpace(advice), -1) {
		steps = append(steps, strings.TrimSpace(s))
	}
	if hasCommand {
		steps = append(steps, aclCommand+rule)
	}
	return steps
}

// Tag returns the id of a finding as it follows the problem.
func Tag(id string) string { return " [" + id + "]" }
