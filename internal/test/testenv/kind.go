package testenv

import (
	"fmt"
	"os"
	"testing"
)

const (
	slowVariable   = "TEST_SLOW"
	longVariable   = "TEST_LONG"
	noSkipVariable = "TEST_NO_SKIP"
)

// isOn reports whether an environment variable is set to anything but 0.
func isOn(variable string) bool {
	value := os.Getenv(variable)
	return value != "" && value != "0"
}

// Long marks a test that starts processes or computes for seconds, and skips it unless TEST_LONG
// is set. It must be the first statement of the test: that is how make test-long finds it. If the test
// starts a process, its result is [Uncached].
func Long(t testing.TB) {
	t.Helper()
	if !isOn(longVariable) {
		t.Skip("a long test: run it with make test-long, or with " + longVariable + "=1")
	}
	t.Cleanup(func() { // it runs last, after the cleanups that end processes
		if hasHadChildren() {
			Uncached()
		}
	})
}

// includesSlow reports whether this run includes the slow tests. A run with shifted seeds does, because it looks for rare failures.
func includesSlow() bool {
	return isOn(slowVariable) || isOn(longVariable) || Seed(0) != 0
}

// Slow marks a test that keeps the rules of a quick test, but takes too much CPU time for make test. The test is skipped
// unless TEST_SLOW, TEST_LONG or TEST_SEED_SHIFT is set. CI runs every slow test.
func Slow(t testing.TB) {
	t.Helper()
	if !includesSlow() {
		t.Skip("a slow test: run it with make test-long, or with " + slowVariable + "=1")
	}
}

// Size returns full in a run that includes the [Slow] tests, and otherwise quick. With it, a checker tries a few seeds in
// make test, and all its seeds in CI.
func Size[T any](quick, full T) T {
	requireRunningTests("Size")
	if includesSlow() {
		return full
	}
	return quick
}

// Kernel marks a quick test that needs the sockets of the kernel, and so runs in real time. Such a
// test waits for events, and asserts nothing about the time that they take. The mark must be the
// first statement of the test. Only package archtest reads it.
func Kernel(testing.TB) {}

// Unavailable ends a test that this machine cannot run, for example without IPv6 or without root.
// The reason says what is missing. The test is skipped, or fails if TEST_NO_SKIP is set.
func Unavailable(t testing.TB, format string, args ...any) {
	t.Helper()
	Uncached() // the machine may have it next time
	reason := fmt.Sprintf(format, args...)
	if isOn(noSkipVariable) {
		t.Fatalf("this test is required (%s is set), but cannot run: %s", noSkipVariable, reason)
	}
	t.Skip(reason)
}

// NotApplicable skips a test that has no meaning in this run: a count of allocations under the race
// detector, a test of Unix on Windows, or a measurement that nobody has asked for. Some other
// make target or step of CI must run it.
func NotApplicable(t testing.TB, reason string) {
	t.Helper()
	t.Skip(reason)
}
