// Package released tests that programs and scripts written for an earlier version keep working.
// In testdata, the folder of the newest released commit has a program that uses each exported
// name of that commit, and so of all earlier ones. The tests here pin the command's flags, exit
// codes, environment variables and JSON fields. Package rolling runs released versions beside this
// one.
//
// A change that breaks these tests breaks users. Add to them; do not change them.
package released
