// Package archtest tests the structure of the module: imports between packages,
// determinism, comments on exported names, and what tests may do with time, sockets, seeds
// and skips.
//
// A [Rule] is a function that reports each [Problem] of a parsed [Module]. One test
// runs every rule on this module. Another runs each rule on a small module with a
// violation, which proves that the rule can fail.
//
// layers.go says which packages may import each other, dependencies.go which may use other
// modules, and clocks.go which may use the real clock.
package archtest
