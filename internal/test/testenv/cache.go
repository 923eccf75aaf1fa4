package testenv

// go test reuses the result of a package until its code changes, or a variable or a file of the module that its tests have
// read. It knows nothing of other inputs: what a child process reads, files outside the module, and what the machine has
// installed. This file keeps results that depend on those out of the cache.

import (
	"flag"
	"os"
)

// Uncached keeps go test from reusing the result of this run of the package. [Long] and [Unavailable] call it when it is
// needed, so a test does so only if it reads a file outside its module.
//
// go test saves no result without the list of the inputs, so Uncached removes that file. Windows cannot remove an open file:
// use -count=1 there.
func Uncached() {
	if inputs := flag.Lookup("test.testlogfile"); inputs != nil && inputs.Value.String() != "" {
		_ = os.Remove(inputs.Value.String()) // an earlier test may have removed it
	}
}

// requireRunningTests panics in the initializer of a variable, where go test does not yet note which variables are read.
func requireRunningTests(function string) {
	if !flag.Parsed() {
		panic("testenv." + function + " is called before the tests run, where the cache of go test cannot see it: call it in the test")
	}
}
