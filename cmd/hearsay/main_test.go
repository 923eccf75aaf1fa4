package main

import (
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// TestMain adds the test binary to PATH as the command hearsay. Tests use it to start
// processes.
func TestMain(m *testing.M) { testscript.Main(m, map[string]func(){"hearsay": main}) }

// hung is the value of a timeout that must not end in real time.
var hung = testenv.Hung.String()

// invoke runs a command line.
func (h host) invoke(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs output
	code = run(t.Context(), h, args, &out, &errs)
	return code, out.String(), errs.String()
}

// mustRun runs a command line that must succeed, and returns its output.
func (h host) mustRun(t *testing.T, args ...string) string {
	t.Helper()
	code, out, errs := h.invoke(t, args...)
	if code != exitDone || errs != "" {
		t.Fatalf("hearsay %s: exit code %d, %s", strings.Join(args, " "), code, errs)
	}
	return out
}

// requireFailure runs a command line that must end with an exit code and a text on standard error, and returns its output.
func (h host) requireFailure(t *testing.T, want int, text string, args ...string) string {
	t.Helper()
	code, out, errs := h.invoke(t, args...)
	if code != want || !strings.Contains(errs, text) {
		t.Errorf("hearsay %s: exit code %d, want %d; %q is not in %q\n%s", strings.Join(args, " "), code, want, text, errs, out)
	}
	return out
}

// requireAll fails if a text does not contain all wanted parts.
func requireAll(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}
