package main

import "slices"

// A Mutant is a bug to plant: in File, New replaces Old.
type Mutant struct {
	Name     string
	Breaks   string // invariants of design/chaos.md, rules of DESIGN.md and promises of docs/guarantees.md, separated by ", "
	File     string // from the module's root
	Old, New string // Old occurs once, in a script or a function; the shorter it is, the fewer changes outdate it
	Test     string // the package and the test that must fail, such as "./internal/quorum TestX/y"
	Needs    string // what it takes to show the bug, if embedded nodes cannot
}

// Tests that find many mutants.
const (
	simulation  = "./internal/chaos/sim TestSimulatedSeeds"
	sharing     = "./internal/chaos/sim TestSimulatedPermitsAndReaders/twin"
	scriptTable = "./internal/scripts TestScripts/redis"
)

// Beginnings of a Mutant.Test.
const (
	locker   = "./internal/test/locker "                       // the tests of the public API
	explorer = "./internal/test/explore TestEverySingleFault/" // the name of a program follows
	inPlay   = "./internal/test/compare/play "                 // tests in the situations of the comparison
	pairs    = "./internal/test/explore TestKnownPairs/"
)

func catalogue() []Mutant {
	return slices.Concat(
		inScripts, inLocker, inStores, inFailoverGuard, inRecovery, inMemory, inQuorum, inPromotion, onOldMaster,
		inDefaults, forExplorer, forService, forTransport, forWaiting, forTenants,
	)
}
