// Package busy tests that a busy program fails no more calls with the library than with a plain lock:
// SET NX and a release script, through a go-redis client with the same options.
//
// A case is a program, a deployment and a disturbance. The two locks take turns, and each turn has
// new servers and a process of its own. Each call has its own key, so no call meets a held lock.
//
// A call is served if its work ran, and began under the lock before the call's deadline. Every other
// call has failed. That includes a grant after the deadline, which the plain lock can get because
// go-redis does not apply a context's deadline to its sockets. The release does not affect the result.
//
// A round is worse if the library fails more calls than the plain lock, beyond the sum of two
// allowances. One is 1 % of all calls. The other is 20 % of the plain lock's served or failed
// calls, whichever are fewer. A case whose first round is worse is repeated, and fails if it is
// worse in three of five rounds.
//
// A further test lets twenty clients overload one server, and counts the calls that each lock serves.
//
// The tests use only the public API, and need the tags integration and long:
//
//	bash .ci/long busy
//	go test -tags integration,long -v ./internal/test/busy -run '/^pool,one_node,deadline$'
package busy
