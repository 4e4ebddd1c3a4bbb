// Package released tests that programs and scripts which follow the user documentation of the last release keep working.
// testdata/names.txt lists the Go names that this documentation shows, or that a shown signature needs, and
// testdata/findings.txt the ids of findings. The other tests pin the command's flags, exit codes, environment variables and
// JSON fields. Package rolling tests the stored keys.
//
// A change that breaks these tests breaks users. Make one only if they gain by it, and put the upgrade step into the
// changelog.
package released
