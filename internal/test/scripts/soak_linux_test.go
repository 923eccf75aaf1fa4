package scripts

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// newSoak has three parts, which note their shifts in the file ran. The second one then runs the file second.
func newSoak(t *testing.T) checkout {
	c := newCheckout(t)
	c.write(".ci/soak-parts", `#!/bin/sh
echo 'a/01 0 echo a$TEST_SEED_SHIFT >>ran'
echo 'a/02 10 make -s -f part.mk && . ./second'
echo 'c/01 20 echo c$TEST_SEED_SHIFT >>ran'
`)
	c.write("part.mk", "part:\n\techo b$(TEST_SEED_SHIFT) >>ran\n")
	c.write("second", "")
	return c
}

func TestSoakResumesAndRepeatsFailuresWithTheirSeeds(t *testing.T) {
	testenv.Long(t)
	c := newSoak(t)
	c.write("second", "echo a finding; false")
	c.expect("make soak MINUTES=0 TEST_SEED_SHIFT=500", 2, `a/01 +passed +500 +unknown .*1 passed, 0 failed, 2 left`)
	c.expect("git init -q && git add .ci && git commit -qm first", 0, "")
	c.expect("make soak TEST_SEED_SHIFT=500", 2, `a finding.*make soak PARTS='a/02'.*a/02 +FAILED +510 +[0-9a-f]{7}.*1 passed on another commit`)
	c.expect("TEST_SEED_SHIFT=7 .ci/soak run", 2, "FRESH=1")
	c.expect(".ci/soak run", 1, "2 passed, 1 failed, 0 left")
	c.write("second", "")
	c.expect("make soak PARTS='a/02'", 0, `a/02 +passed +510 +\w+ +\d+ +2\n`)
	c.expect("make soak-report", 0, "3 passed, 0 failed, 0 left")
	c.expect("xargs <ran", 0, "^a500 b510 c520 b510 b510\n$")

	c.expect("MINUTES=0 .ci/soak run", 3, `a/01 +passed +\d+000 .*2 left`)
	c.expect("FRESH=1 PARTS=^c .ci/soak run && .ci/soak report", 0, `a/01 +waiting.*c/01 +passed`)
}

func TestInterruptedSoakEndsItsPartAndRepeatsIt(t *testing.T) {
	testenv.Long(t)
	c := newSoak(t)
	// The test would wait for a surviving sleep, which has its pipe as descriptor 3.
	c.write("second", "sleep 3600 & kill $PPID; wait")
	c.expect("TEST_SEED_SHIFT=500 .ci/soak run 3>&1", 130, `a/02 +unfinished +510`)
	c.write("second", "kill -KILL $PPID")
	c.expect(".ci/soak run; .ci/soak report", 0, "1 passed, 0 failed, 2 left")
	c.write("second", "")
	c.expect(".ci/soak run && xargs <ran", 0, "3 passed.*\na500 b510 b510 b510 c520\n$")
}

func TestSoakRefusesWrongVariables(t *testing.T) {
	testenv.Long(t)
	c := newSoak(t)
	for _, variable := range []string{"MINUTES=1h", "FRESH=yes", "TEST_SEED_SHIFT=-1", "PARTS=none", "PARTS='('"} {
		c.expect(variable+" .ci/soak run", 2, "make soak: ")
	}
	c.expect("test -e .soak", 1, "")
}
