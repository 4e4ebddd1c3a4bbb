package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// bugVariable is the environment variable with the name of the bug that is turned on.
const bugVariable = "DISTLOCK_PLANTED_BUG"

// plant returns the text of each Go file that the mutants change, by its path. A function with a
// bug gets a second body before its own:
//
//	func Of(n int) int {
//		if plantedBug7 {
//			return func() int { return (n + 1) / 2 }()
//		}
//		return n/2 + 1
//	}
func plant(root string, mutants []Mutant) (map[string]string, error) {
	files := make(map[string]*plantedFile)
	for i, m := range mutants {
		if slices.ContainsFunc(mutants[:i], func(other Mutant) bool { return other.Name == m.Name && other != m }) {
			return nil, fmt.Errorf("two bugs have the name %s", m.Name)
		}
		m, err := m.inGo(root)
		if err == nil && files[m.File] == nil {
			files[m.File], err = parseFile(filepath.Join(root, m.File))
		}
		if err == nil {
			err = files[m.File].add(m, fmt.Sprint("plantedBug", i))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.Name, err)
		}
	}
	texts := make(map[string]string)
	for name, f := range files {
		texts[name] = f.text()
	}
	return texts, nil
}

// apply returns source with the bug.
func (m Mutant) apply(source string) (string, error) {
	if n := strings.Count(source, m.Old); n != 1 {
		return "", fmt.Errorf("%q occurs %d times in %s, not once", m.Old, n, m.File)
	}
	return strings.Replace(source, m.Old, m.New, 1), nil
}

// inGo turns a bug in a script into a bug in the Go function that reads the scripts.
func (m Mutant) inGo(root string) (Mutant, error) {
	if filepath.Ext(m.File) != ".lua" {
		return m, nil
	}
	source, err := os.ReadFile(filepath.Join(root, m.File))
	if err != nil {
		return m, err
	}
	edited, err := m.apply(string(source))
	const folder, read = "internal/scripts/", "files.ReadFile(file)"
	m.New = fmt.Sprintf("%s\nif file == %q { text = []byte(%q) }", read, strings.TrimPrefix(m.File, folder), edited)
	m.File, m.Old = folder+"scripts.go", read
	return m, err
}

// A plantedFile is a Go file and the code that bugs add to it.
type plantedFile struct {
	source   string
	syntax   *ast.File
	inserted map[token.Pos]string
}

func parseFile(path string) (*plantedFile, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	syntax, err := parser.ParseFile(token.NewFileSet(), path, source, 0)
	if err != nil {
		return nil, err
	}
	return &plantedFile{string(source), syntax, map[token.Pos]string{syntax.Name.End(): `; import plantedOS "os"`}}, nil
}

// add plants m behind a new variable with the name isOn.
func (f *plantedFile) add(m Mutant, isOn string) error {
	if _, err := m.apply(f.source); err != nil {
		return err
	}
	for _, decl := range f.syntax.Decls {
		function, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}
		body, err := m.apply(f.between(function.Body.Pos(), function.Body.End()))
		if err != nil {
			continue // the bug is in another function
		}
		call := fmt.Sprintf("func() %s(); return", body)
		if results := function.Type.Results; results != nil {
			call = fmt.Sprintf("return func() %s %s()", f.between(results.Pos(), results.End()), body)
		}
		f.inserted[function.Body.Lbrace+1] += fmt.Sprintf("\nif %s { %s }\n", isOn, call)
		f.inserted[f.syntax.FileEnd] += fmt.Sprintf("\nvar %s = plantedOS.Getenv(%q) == %q\n", isOn, bugVariable, m.Name)
		return nil
	}
	return fmt.Errorf("%q is not inside the body of a function of %s", m.Old, m.File)
}

func (f *plantedFile) between(from, to token.Pos) string {
	return f.source[from-f.syntax.FileStart : to-f.syntax.FileStart]
}

// text returns the file with its bugs. The last insertion is at the end of the file.
func (f *plantedFile) text() string {
	var text strings.Builder
	from := f.syntax.FileStart
	for _, at := range slices.Sorted(maps.Keys(f.inserted)) {
		text.WriteString(f.between(from, at) + f.inserted[at])
		from = at
	}
	return text.String()
}
