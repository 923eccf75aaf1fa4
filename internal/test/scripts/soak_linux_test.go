package scripts

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// newSoak replaces the checkers with a, b and c. Each round notes its name and shift in the file ran, and then runs the
// matching one of the shell cases, such as "a500) exit 1 ;;". The function interrupt ends the soak during that round.
func newSoak(t *testing.T, cases string) checkout {
	c := newCheckout(t)
	c.write(".ci/checker", `#!/bin/sh
[ $1 != list ] || exec printf '%s a description\n' a b c
[ $ROUND = 1 ] || exit 1
interrupt() { sleep 3600 & kill $PPID; wait; }
echo $1$TEST_SEED_SHIFT >>ran
case $1$TEST_SEED_SHIFT in `+cases+` esac
`)
	return c
}

func TestSoakGoesOnAfterAFailureAndSaysHowToRepeatIt(t *testing.T) {
	testenv.Long(t)
	c := newSoak(t, "a500 | b200506 | c100503) echo a finding; exit 1 ;;")
	const repeat = "make checker NAME=b ROUND=1 TEST_SEED_SHIFT=200506"
	c.expect("TEST_SEED_SHIFT=500 .ci/soak 1h", 1, `a finding.*\nb +2 +\d+ +FAILED; repeat with: `+repeat+"\n")
	c.expect("head -n 3 ran | xargs; wc -l <ran", 0, "^a500 b500 c500\n6\n$")
	c.expect(repeat, 2, "a finding")
}

func TestSoakDrawsFreshSeeds(t *testing.T) {
	testenv.Long(t)
	c := newSoak(t, "*) exit 1 ;;")
	c.expect("make soak NAME=b; make soak NAME=b; sort -u ran | xargs", 0, `3600 s.*\nb\d+ b\d+\n$`)
}

// withClock runs the soak with a clock that jumps by a minute whenever a round sends it the signal USR1.
const withClock = `echo "trap 'SECONDS=\$((SECONDS + 60))' USR1" >clock; BASH_ENV=./clock TEST_SEED_SHIFT=500 .ci/soak `

func TestSoakSharesItsBudgetByTime(t *testing.T) {
	testenv.Long(t)
	// The first round of a takes a minute, so b gets all rounds until its fourth uses up the budget.
	c := newSoak(t, "a500) kill -USR1 $PPID ;; b300509) kill -USR1 $PPID; sleep 3600 ;;")
	c.expect(withClock+"2m a b", 0, `stopped.*\na +1 +\d+ +passed\nb +3 +\d+ +passed\n`)
}

func TestSoakDoesNotPassACheckerWithoutACompleteRound(t *testing.T) {
	testenv.Long(t)
	c := newSoak(t, "b*) kill -USR1 $PPID; sleep 3600 ;;")
	c.expect(withClock+"1m", 3, `\na +1 +\d+ +passed\nb +0 +\d+ +NOT CHECKED.*\nc +0 +0 +NOT CHECKED`)
}

func TestInterruptedSoakEndsItsRoundAndKeepsItsFinding(t *testing.T) {
	testenv.Long(t)
	c := newSoak(t, "b*) echo '--- FAIL: TestX'; interrupt ;;")
	// The test would wait for a surviving sleep, which has its pipe as descriptor 3.
	c.expect(".ci/soak 1h 3>&1", 130, `\nb +0 +\d+ +FAILED.*\nc +0 +0 +NOT CHECKED`)
}

func TestSoakRefusesWrongVariables(t *testing.T) {
	testenv.Long(t)
	c := newSoak(t, "")
	for _, variable := range []string{"BUDGET=30", "BUDGET=0m", "BUDGET=", "TEST_SEED_SHIFT=-1", "NAME=none", "NAME=."} {
		c.expect("make soak "+variable, 2, "make soak: ")
	}
	c.expect("test -e .soak", 1, "")
}
