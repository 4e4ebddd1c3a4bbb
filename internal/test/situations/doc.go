// Package situations tests what users of lock libraries ran into: moving slots, dead
// connections, distant servers, busy pools, failovers. Each file has one situation and is
// named for what the user sees. The tests assert what is right for the user and use nothing
// but the public API, so that they outlive the code under them.
//
// All of them need real servers, and so the tag integration. Situations whose subject is a time limit
// are in package timeouts.
//
// A test for a new situation must fail before its fix. Name its file for what the user sees.
package situations
