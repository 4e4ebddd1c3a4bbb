// Package released tests that programs and scripts written for an earlier version keep
// working. It has one folder for each released commit, with a program that uses each
// exported name of that commit, and tests of the command's flags, exit codes, environment
// variables and JSON fields. Package rolling, below it, runs released versions beside this one.
//
// A change that breaks these tests breaks users. Add to them; do not change them.
package released
