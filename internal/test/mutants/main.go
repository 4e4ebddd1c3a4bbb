// Command mutants shows that the tests find bugs. It plants known bugs into the library, one at a
// time, and requires that the test named by each one fails with the bug and passes without it.
//
//	go run ./internal/test/mutants               # all of them, from the root of the repository
//	go run ./internal/test/mutants --list
//	go run ./internal/test/mutants --only extend-shortens
//	go run ./internal/test/mutants --default-run # how many of them "distlock chaos" reports
//	go run ./internal/test/mutants --checks      # the check of each invariant fails in each mode
//	go run ./internal/test/mutants --checks --only I4
//
// The files in the tree stay as they are: "go test -overlay" gives edited copies to the compiler. They
// have all bugs, of which an environment variable turns one on, so each package is compiled once.
// Some of the tests need redis-server.
//
// The exit code is 0 if every bug was found, 1 if one survived, and 2 if one could not be tried.
// With --default-run, it is enough that four of five are found.
// With --checks, it is also 1 if a report does not name an invariant that its mode cannot check.
package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
)

func main() { os.Exit(run()) }

func run() (exit int) {
	var only []string
	list := flag.Bool("list", false, "list the bugs and what each breaks")
	defaultRun := flag.Bool("default-run", false, "try the bugs that break safety on the default chaos run")
	noScenarios := flag.Bool("no-scenarios", false, "with --default-run: only the random faults may find the bugs")
	seed := flag.Uint64("seed", 1, "with --default-run: the seed `N` of the runs")
	proveChecks := flag.Bool("checks", false, "make the check of each invariant fail in each mode")
	flag.Func("only", "try only the bug `NAME`, or with --checks an invariant; may be repeated", func(name string) error {
		only = append(only, name)
		return nil
	})
	flag.Parse()
	var rows []check
	chosen, err := choose(catalogue(), only, func(m Mutant, name string) bool { return m.Name == name })
	if *proveChecks {
		rows, err = choose(checks, only, func(c check, name string) bool { return c.invariant == name || c.uses(name) })
		chosen = bugsOf(rows)
	}
	if err != nil {
		fmt.Println("ERROR    ", err)
		return 2
	}
	if *defaultRun && only == nil {
		chosen = slices.DeleteFunc(chosen, func(m Mutant) bool { return !m.isForDefaultRun() })
	}
	if *list {
		for _, m := range chosen {
			fmt.Printf("%-46s %-36s %s\n", m.Name, m.File, m.Breaks)
		}
		return 0
	}
	r, err := newRunner(".", chosen)
	if err != nil {
		fmt.Println("ERROR    ", err)
		return 2
	}
	defer r.close()
	switch {
	case *defaultRun:
		return r.measureDefaultRun(chosen, fmt.Sprint("--seed=", *seed), fmt.Sprint("--no-scenarios=", *noScenarios))
	case *proveChecks:
		return r.proveChecks(rows)
	default:
		return r.tryAll(chosen)
	}
}

// choose returns the items that have one of the names, or all items if there are no names.
func choose[T any](all []T, names []string, hasName func(T, string) bool) (chosen []T, err error) {
	if names == nil {
		return all, nil
	}
	for _, name := range names {
		named := slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !hasName(item, name) })
		if len(named) == 0 {
			return nil, fmt.Errorf("nothing has the name %q: --list prints the names of the bugs", name)
		}
		chosen = append(chosen, named...)
	}
	return chosen, nil
}

// tryAll prints a line for each mutant and returns the exit code. It runs one test at a time, so
// that none fails because the machine is busy.
func (r *runner) tryAll(mutants []Mutant) (exit int) {
	found := 0
	for _, m := range mutants {
		switch killed, err := r.try(m); {
		case err != nil:
			fmt.Printf("ERROR     %s: %v\n", m.Name, err)
			exit = 2
		case !killed:
			fmt.Printf("SURVIVED  %s: %s passes\n", m.Name, m.Test)
			exit = max(exit, 1)
		default:
			fmt.Printf("found     %s\n", m.Name)
			found++
		}
	}
	fmt.Printf("%d of %d planted bugs found\n", found, len(mutants))
	return exit
}
