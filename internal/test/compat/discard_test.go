//go:build unix

package compat

import (
	"os/exec"
	"regexp"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// exitTimedOut is an exit code of "hearsay wait".
const exitTimedOut = 4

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

// checkDiscard requires that each running member allows the deletion of the volume of one that has stopped.
func (s *serviceCluster) checkDiscard(today version, stopped string) {
	for _, m := range s.ready {
		s.operate(today, m, safeToDiscard([]string{stopped})...)
	}
}
