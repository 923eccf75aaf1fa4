package scripts

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// newRun replaces the steps. Each prints its name, and then runs the matching one of the shell cases.
func newRun(t *testing.T, cases string) checkout {
	c := newCheckout(t)
	c.write(".ci/install", "#!/bin/sh\necho \"$PATH\"\n")
	c.write(".ci/step", "#!/bin/sh\necho output of $1\ncase $1 in "+cases+" esac\n")
	return c
}

func TestRunFailsForAStepOfEitherLane(t *testing.T) {
	testenv.Long(t)
	newRun(t, "").expect(".ci/run", 0, `\ntest +passed +\d+ +\d+\n.*passed in \d+ s\n$`)
	for _, step := range []string{"test", "net-test"} {
		c := newRun(t, step+") exit 1 ;;")
		c.expect(".ci/run", 1, `output of `+step+`\n.*\n`+step+` +FAILED.*repeat with: .ci/run `+step+"\n$")
		c.expect(".ci/run | grep -cE '^(go-get-memberlist|other-modules) +passed'", 0, "^2\n$")
		c.expect("TEST_SEED_SHIFT=7 .ci/run", 1, "repeat with: TEST_SEED_SHIFT=7 .ci/run "+step+"\n$")
		c.expect(".ci/run "+step+" vet", 1, "output of "+step+"\n$")
	}
}

func TestRunComputesWhileTestsWait(t *testing.T) {
	testenv.Long(t)
	// Each of the two steps ends only when the other one has begun.
	c := newRun(t, "test) timeout 120 cat pipe ;; net-test) timeout 120 sh -c 'echo met >pipe' ;;")
	c.expect("mkfifo pipe; .ci/run", 0, "output of test\nmet\n")
}

func TestLanesShareTheRestAndRunNoStepTwice(t *testing.T) {
	testenv.Long(t)
	c := newRun(t, "test) timeout 120 cat pipe ;; check) timeout 120 sh -c 'echo met >pipe' ;;")
	c.expect("mkfifo pipe; .ci/run >log && grep ^output log | sort | uniq -d", 0, "^$")
}

func TestInterruptedRunEndsItsStepsAndShowsTheirOutput(t *testing.T) {
	testenv.Long(t)
	c := newRun(t, "check) sleep 3600 & kill $(cat pid); wait ;;")
	// The test would wait for a surviving sleep, which has its pipe as descriptor 3.
	c.expect("echo $$ >pid; exec .ci/run 3>&1", 130, "output of check\n.*interrupted")
}

func TestStepsOfRunCanBeInterrupted(t *testing.T) {
	testenv.Long(t)
	// A shell lets its jobs in the background ignore SIGINT, and the programs of the tests would inherit that.
	newRun(t, `*) ! sh -c 'kill -INT $$' ;;`).expect(".ci/run", 0, "passed in")
}
