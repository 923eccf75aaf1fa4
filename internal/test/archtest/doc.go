// Package archtest tests the structure of the module: imports between packages,
// determinism, comments on exported names, and what tests may do with time, sockets, seeds
// and skips.
//
// A [Rule] is a function that reports each [Problem] of a parsed [Module]. One test
// runs every rule on this module. Another runs each rule on a small module with a
// violation, which proves that the rule can fail.
//
// To add a package to the module, add a row to the table in imports.go. The row lists
// the imports and the reason for the limit.
package archtest
