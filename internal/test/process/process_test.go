//go:build unix

package process

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func shell(script string) *exec.Cmd { return exec.Command("sh", "-c", script) }

func TestOutputsMixOnlyBetweenLines(t *testing.T) {
	var printed []string
	keep := func(line string) { printed = append(printed, line) }
	out, errs := Lines(keep), Lines(keep)
	fmt.Fprint(out, "first\nb")
	fmt.Fprint(errs, "a warning\n")
	fmt.Fprint(out, " finished\nlast")
	flushLines(out)
	flushLines(errs)
	if want := []string{"first\n", "a warning\n", "b finished\n", "last"}; !slices.Equal(printed, want) {
		t.Errorf("printed %q, want %q", printed, want)
	}
}

func TestLinesAreAwaitedInOrderAndTheTestEndsTheProcess(t *testing.T) {
	testenv.Long(t)
	var p *Process
	t.Run("owner", func(t *testing.T) {
		p = StartIn(t, "sh", shell("echo step 1; echo step 2 >&2; exec sleep 600"))
		if got := p.Await(t, `\d`) + p.Await(t, `\d`); got != "12" {
			t.Errorf("awaited %q", got)
		}
		p.Send(t, syscall.SIGSTOP)
	})
	if !p.HasEnded() {
		t.Error("the process outlives its test")
	}
}

func TestOutputOutlastsTheProcess(t *testing.T) {
	testenv.Long(t)
	p := StartPipedIn(t, "sh", shell("read word; echo $word; echo why >&2; exit 3"))
	fmt.Fprintln(p.Input, "hello")
	if p.AwaitEnd(t) == nil || p.ExitCode() != 3 || p.Log() != "why\n" {
		t.Errorf("the exit code is %d, and the log %q", p.ExitCode(), p.Log())
	}
	if answer, err := io.ReadAll(p.Output); string(answer) != "hello\n" {
		t.Errorf("the answer is %q, %v", answer, err)
	}
}

// recorder is a test that only records its failures.
type recorder struct {
	testing.TB
	text string
}

func (r *recorder) Logf(format string, args ...any)   { r.text += fmt.Sprintf(format, args...) }
func (r *recorder) Errorf(format string, args ...any) { r.Logf(format, args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.Logf(format, args...) }
func (r *recorder) Failed() bool                      { return r.text != "" }

func TestFailuresAreReportedWithTheLog(t *testing.T) {
	testenv.Long(t)
	var r recorder
	t.Run("owner", func(t *testing.T) {
		r.TB = t
		p := StartIn(&r, "member", shell("echo no port; exit 3"))
		p.Await(&r, "ready")
		p.Stop(&r, syscall.SIGTERM)
	})
	for _, want := range []string{"without the line ready", "send the signal", `"terminated": exit status 3`, "member has printed:\nno port"} {
		if !strings.Contains(r.text, want) {
			t.Errorf("want %q in %s", want, r.text)
		}
	}
}

func TestChildrenGetSignalsThatTheTestIgnores(t *testing.T) {
	testenv.Long(t)
	const variable = "PROCESS_IGNORES_SIGNALS"
	if os.Getenv(variable) == "" {
		again := exec.Command("sh", "-c", `trap '' HUP INT; exec "$0" "$1"`, os.Args[0], "-test.run=^"+t.Name()+"$")
		again.Env = append(os.Environ(), variable+"=1")
		if output, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		return
	}
	for _, name := range []string{"HUP", "INT"} {
		if StartIn(t, "sh", shell("kill -"+name+" $$")).Wait() == nil {
			t.Errorf("the child ignores SIG%s", name)
		}
	}
}
