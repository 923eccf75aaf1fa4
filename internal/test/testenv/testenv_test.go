package testenv

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// recorder notes how a test ends.
type recorder struct {
	testing.TB
	end string
}

func (r *recorder) Skip(args ...any) {
	r.end = "skip: " + fmt.Sprint(args...)
	runtime.Goexit()
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.end = "fail: " + fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// endOf runs a test, and returns how it was ended, or "" if it has returned.
func endOf(t *testing.T, test func(testing.TB)) string {
	r, done := &recorder{TB: t}, make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	return r.end
}

func TestSeedAddsTheShift(t *testing.T) {
	for shift, want := range map[string]uint64{"": 7, "0": 7, "1000": 1007, "18446744073709551615": 6} {
		t.Setenv(ShiftVariable, shift)
		if got := Seed(7); got != want {
			t.Errorf("shift %q: got %d, want %d", shift, got, want)
		}
	}
}

func TestSlowTestRunsWithLongOnesAndWithOtherSeeds(t *testing.T) {
	t.Setenv(slowVariable, "")
	for _, c := range []struct {
		long, shift string
		runs        bool
	}{{"", "", false}, {"0", "0", false}, {"1", "0", true}, {"", "1000", true}} {
		t.Setenv(longVariable, c.long)
		t.Setenv(ShiftVariable, c.shift)
		if end := endOf(t, Slow); (end == "") != c.runs {
			t.Errorf("%+v: the test ends with %q", c, end)
		}
	}
}

func TestSeedRefusesAShiftThatIsNoNumber(t *testing.T) {
	for _, shift := range []string{"-1", "1,000", "1e3", " 5", "random"} {
		t.Run(shift, func(t *testing.T) {
			t.Setenv(ShiftVariable, shift)
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, ShiftVariable+"=1000") {
					t.Errorf("got the panic %s, want one with a remedy", got)
				}
			}()
			Seed(7)
		})
	}
}

func TestVariablesDecideWhatIsSkipped(t *testing.T) {
	unavailable := func(t testing.TB) { Unavailable(t, "no IPv%d", 6) }
	notApplicable := func(t testing.TB) { NotApplicable(t, "on Windows") }
	for _, c := range []struct {
		variable, value string
		test            func(testing.TB)
		want            string
	}{
		{longVariable, "", Long, "skip: a long test: run it with make test-long, or with TEST_LONG=1"},
		{longVariable, "0", Long, "skip: a long test: run it with make test-long, or with TEST_LONG=1"},
		{longVariable, "1", Long, ""},
		{noSkipVariable, "", unavailable, "skip: no IPv6"},
		{noSkipVariable, "1", unavailable, "fail: this test is required (TEST_NO_SKIP is set), but cannot run: no IPv6"},
		{noSkipVariable, "1", notApplicable, "skip: on Windows"},
	} {
		t.Setenv(c.variable, c.value)
		if got := endOf(t, c.test); got != c.want {
			t.Errorf("%s=%s: got %q, want %q", c.variable, c.value, got, c.want)
		}
	}
}

func TestEachVariableIncludesTheSlowTests(t *testing.T) {
	variables := []string{slowVariable, longVariable, ShiftVariable}
	for _, variable := range variables {
		t.Setenv(variable, "0")
	}
	if endOf(t, Slow) == "" || Size(1, 2) != 1 {
		t.Error("the slow tests run by default")
	}
	for _, variable := range variables {
		t.Setenv(variable, "1")
		if endOf(t, Slow) != "" || Size(1, 2) != 2 {
			t.Errorf("%s=1 leaves out the slow tests", variable)
		}
		t.Setenv(variable, "0")
	}
}

func TestWaitsEndWithTheEventOrWhenHung(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // see Virtual
	waits := map[string]func(testing.TB, context.Context){
		"Receive": func(t testing.TB, event context.Context) { Receive(t, "it", event.Done()) },
		"Eventually": func(t testing.TB, event context.Context) {
			Eventually(t, "it", func() bool { return event.Err() != nil })
		},
	}
	for name, wait := range waits {
		for after, want := range map[time.Duration]string{Hung - time.Second: "", Hung + time.Second: "fail: hung: waited 2m0s for it"} {
			synctest.Test(t, func(t *testing.T) {
				event, cancel := context.WithTimeout(t.Context(), after)
				defer cancel()
				if got := endOf(t, func(t testing.TB) { wait(t, event) }); got != want {
					t.Errorf("%s, event after %v: got %q, want %q", name, after, got, want)
				}
			})
		}
	}
}
