package testenv

import (
	"context"
	"testing"
	"time"
)

// Hung is the time after which a test in real time counts as hung. It is far more than any event
// needs on a busy machine, so it decides nothing else. Give it to the product, too, wherever a
// timeout must not end.
const Hung = 2 * time.Minute

// pollInterval is the time between two looks of Eventually.
const pollInterval = 5 * time.Millisecond

// Context returns a context that ends with the test, or after [Hung].
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), Hung)
	t.Cleanup(cancel)
	return ctx
}

// Deadline returns the time at which a wait that begins now counts as hung, for the deadline of a
// socket.
func Deadline() time.Time { return time.Now().Add(Hung) }

// Receive returns the next value of a channel, or the zero value if it is closed. After [Hung] it
// ends the test, and says what the test has waited for.
func Receive[T any](t testing.TB, what string, c <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(Hung):
		t.Fatalf("hung: waited %v for %s", Hung, what)
	}
	return value
}

// Eventually waits until a condition holds that no channel reports. After [Hung] it ends the test,
// and says what the test has waited for.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for deadline := Deadline(); !holds(); time.Sleep(pollInterval) {
		if time.Now().After(deadline) {
			t.Fatalf("hung: waited %v for %s", Hung, what)
		}
	}
}
