package wording

import (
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

// FillFinding returns a finding of Check in lines, which are indented to the end of label. An ACL command at the
// end of the remedy stays on one line, so that it can be copied.
func FillFinding(label, problem, remedy string) []string {
	const command = "ACL SETUSER "
	indent := strings.Repeat(" ", utf8.RuneCountInString(label))
	lines := Fill(label, indent, problem)
	advice, rule, hasCommand := strings.Cut(remedy, command)
	if advice = strings.TrimSpace(advice); advice != "" {
		lines = append(lines, Fill(indent, indent, advice)...)
	}
	if hasCommand {
		lines = append(lines, indent+command+rule)
	}
	return lines
}

// Tag returns the id of a finding as it follows the problem. The findings of another Store may have none.
func Tag(id string) string {
	if id == "" {
		return ""
	}
	return " [" + id + "]"
}
