// Package released tests the two promises to the users of the last release.
//
// Programs and scripts that follow its user documentation keep working. testdata/names.txt lists the Go names that this
// documentation shows, or that a shown signature needs, and testdata/findings.txt the ids of findings. Further tests
// compile the release's examples with this version, run the program of its README, and pin the command's flags, exit codes,
// environment variables and JSON fields.
//
// Stored keys stay readable, and old and new processes exclude each other. testdata/formats has the keys that a process of
// each stored format has written to a real Redis. Only the last release runs as a live process, and package rolling tests
// that at length.
//
// A change that breaks these tests breaks users. Make one only if they gain by it, and put the upgrade step into the
// changelog.
//
// A stored marker counts only on the server that it names. So the tests that load one put in the
// replication ID of their own master, and move the marker's time to that master's clock.
package released
