package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// TestMain adds the test binary to PATH as the command hearsay. Tests use it to start
// processes.
func TestMain(m *testing.M) { testscript.Main(m, map[string]func(){"hearsay": main}) }

// testContext returns a context with a timeout for one step of a test.
func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// requireFailure runs a command line that must fail with an exit code and a text.
func requireFailure(t *testing.T, want int, text string, args ...string) {
	t.Helper()
	if code, out, errs := invoke(t, args...); code != want || !strings.Contains(errs, text) {
		t.Errorf("hearsay %s: exit code %d, want %d; %q is not in %q\n%s", strings.Join(args, " "), code, want, text, errs, out)
	}
}
