// Package explore checks the rules of the library on its real code. It has only tests.
//
// Each program in programs_test.go runs real Lockers, their transport and their scripts on virtual time,
// with nodes of package twin. A step of a run is a request to one node, or a pause between two
// processes. A plan gives some steps a fault from faults_test.go. outages_test.go has further programs,
// with faults that end. recovery_test.go, promotions_test.go and failovers_test.go have those for restarts
// and failovers. The search tries every plan, the shorter ones first, and checks the rules of
// rules_test.go and service_test.go after each event. It draws nothing at random.
//
//	go test ./internal/test/explore                                      # every single fault
//	DISTLOCK_PAIRS=1 go test ./internal/test/explore -run Pairs -timeout 0 # every pair; 20 for every 20th
//
// A failure prints its plan, its events, and the command that repeats it. DESIGN.md says what the search
// covers and what it does not.
package explore
