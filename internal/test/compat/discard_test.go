//go:build unix

package compat

import (
	"os/exec"
	"regexp"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The exit codes of "hearsay wait".
const (
	exitFailed   = 1
	exitTimedOut = 4
)

// safeToDiscard returns the command that asks about the volumes of some members.
func safeToDiscard(ids []string) []string {
	args := []string{"wait"}
	for _, id := range ids {
		args = append(args, "-safe-to-discard", id)
	}
	return args
}

// awaitRefusal lets the command of a version ask a member about some volumes, until it gives a reason. Each attempt must end with
// the exit code.
func (s *serviceCluster) awaitRefusal(v version, asked *cacheMember, ids []string, code int, reason *regexp.Regexp) (printed string) {
	s.t.Helper()
	args := append(safeToDiscard(ids), "-admin", s.adminOf(asked), "-timeout", "2s")
	testenv.Eventually(s.t, "the reason "+reason.String(), func() bool {
		p, err := process.Start(exec.Command(v.program("hearsay"), args...))
		must(s.t, err)
		defer p.Kill()
		_ = p.AwaitEnd(s.t) // the exit code has the result
		printed = p.Log()
		s.t.Logf("%v about %v: %s", asked, ids, printed)
		if p.ExitCode() != code {
			s.t.Fatalf("the exit code is %d, want %d", p.ExitCode(), code)
		}
		return reason.MatchString(printed)
	})
	return printed
}

// checkDiscard asks the running members about the volume of one that has stopped. They can allow its deletion only if none of them
// runs release 0.5.
func (s *serviceCluster) checkDiscard(today version, stopped string) {
	var older *cacheMember
	for _, m := range s.ready {
		if m.version.name == string(firstWithApp) {
			older = m
		}
	}
	ids := []string{stopped}
	for _, m := range s.ready {
		switch {
		case older == nil:
			s.operate(today, m, safeToDiscard(ids)...)
		case m.version == older.version:
			s.awaitRefusal(today, m, ids, exitFailed, regexp.MustCompile("runs an earlier version of hearsay"))
		default:
			s.awaitRefusal(today, m, ids, exitTimedOut, regexp.MustCompile("the release on "+older.id+" cannot say what it needs"))
		}
	}
}
