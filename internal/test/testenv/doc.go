// Package testenv gives the tests of all packages their seeds, their kind, and the only limit in
// real time. Four environment variables control it; the scripts in .ci set them.
//
//	TEST_SEED_SHIFT=1000   adds 1,000 to the seed of every test
//	TEST_SLOW=1            also runs the slow tests, and all seeds of the quick ones
//	TEST_LONG=1            also runs the slow and the long tests
//	TEST_NO_SKIP=1         fails a test that the machine cannot run, instead of skipping it
//
// Most tests are pure or run in [Virtual] time, and need no mark. [Kernel]
// marks a quick test of the kernel's sockets, and [Long] a test that starts processes or computes
// for seconds. Package archtest checks that each test keeps to its kind.
//
// go test reuses the results of unchanged packages. Those with inputs that it cannot see are [Uncached].
package testenv
