package scripts

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// newExtended commits a checkout whose checkers are a, b and c. Each notes its name in the file ran of the first
// checkout, and then runs the matching one of the shell cases. The function interrupt ends .ci/extended during that checker.
func newExtended(t *testing.T, cases string) checkout {
	c := newCheckout(t)
	c.write(".ci/install", "#!/bin/sh\necho \"$PATH\"\n")
	c.write(".gitignore", "/.extended/\n/ran\n/pid\n/mended\n")
	c.write(".ci/checker", `#!/bin/sh
[ $1 != list ] || exec printf '%s a description\n' a b c
first=`+c.folder+`
interrupt() { sleep 3600 & kill $(cat $first/pid); wait; }
echo $1$ROUND >>$first/ran
case $1 in `+cases+` esac
`)
	c.expect("git init -q && git add -A && git commit -qm first", 0, "")
	return c
}

// runCheckers prints what has run after the output of .ci/extended.
const runCheckers = `: >ran
bash -c 'echo $$ >pid; exec .ci/extended checker-a checker-b checker-c' 3>&1; code=$?; echo ran: $(cat ran); exit $code`

func TestExtendedGoesOnAfterAFailureAndRepeatsOnlyThat(t *testing.T) {
	testenv.Long(t)
	c := newExtended(t, "b) [ -e $first/mended ] || { echo a finding; echo input >crasher; exit 1; } ;;")
	c.expect(runCheckers, 1, `a finding.*\nchecker-a +passed +\w{8} +\d+\nchecker-b +FAILED +never.*2 of \d+ checks.*`+
		`repeat with: TEST_SEED_SHIFT=0 make ci-extended NAME=checker-b\nran: a b c\n`)
	c.expect("cat .extended/checker-b-*/crasher", 0, "input")
	c.expect("touch mended; "+runCheckers, 0, `\ncompat +not run +never.*3 of \d+ checks.*only after a failure.*ran: b\n`)
	c.expect(runCheckers, 0, "ran:\n")
	c.expect("cat .extended/checker-b-*.log", 0, "a finding")
}

func TestOtherSeedsDoNotHideAFailureOfExtended(t *testing.T) {
	testenv.Long(t)
	c := newExtended(t, `b) [ "$TEST_SEED_SHIFT" != 5 ] ;;`)
	c.expect("export TEST_SEED_SHIFT=5; "+runCheckers, 1, "checker-b +FAILED")
	c.expect(runCheckers, 1, "checker-b +passed.*repeat with: TEST_SEED_SHIFT=5 make ci-extended NAME=checker-b\n")
}

func TestExtendedRunsOnceAtATime(t *testing.T) {
	testenv.Long(t)
	c := newExtended(t, "a) cd $first; ! .ci/extended checker-b 2>ran ;;")
	c.expect(".ci/extended checker-a && cat ran", 0, "already running")
}

func TestInterruptedExtendedResumes(t *testing.T) {
	testenv.Long(t)
	// The test would wait for a surviving sleep, which has its pipe as descriptor 3.
	c := newExtended(t, "b) [ -e $first/mended ] || interrupt ;;")
	c.expect(runCheckers, 130, `checker-a +passed.*checker-b +not run.*the same command resumes\nran: a b\n`)
	c.expect("touch mended; "+runCheckers, 0, "ran: b c\n")
}

func TestInterruptedExtendedKeepsItsFinding(t *testing.T) {
	testenv.Long(t)
	c := newExtended(t, "a) echo '--- FAIL: TestX'; interrupt ;;")
	c.expect(runCheckers, 130, `checker-a +FAILED.*ran: a\n`)
}

func TestExtendedCreditsOnlyWhatItHasChecked(t *testing.T) {
	testenv.Long(t)
	c := newExtended(t, "*) [ ! -e uncommitted ] ;;")
	c.expect("touch uncommitted; make ci-extended NAME=checker-a ROUND=1; cat ran", 0, "uncommitted changes were not checked\na\n$")
	c.expect("rm uncommitted; git tag old; git commit -qm second --allow-empty", 0, "")
	c.expect("make ci-extended NAME=checker-b | grep -E \"^checker-a +not run +$(git rev-parse --short=8 old) \"", 0, "")
	c.expect(runCheckers, 0, "ran: c a\n")
	c.expect("export TEST_SEED_SHIFT=7; "+runCheckers, 0, `checker-a +passed +\w{8}\+7 .*ran: b c a\n`)
}

func TestExtendedRefusesWrongVariables(t *testing.T) {
	testenv.Long(t)
	c := newExtended(t, "")
	for _, variable := range []string{"NAME=none", "NAME=.", "NAME='checker-a checker'", "TEST_SEED_SHIFT=-1", "GOFLAGS=-run=X"} {
		c.expect("make ci-extended "+variable, 2, "make ci-extended: ")
	}
	c.expect("echo >>.ci/extended; make ci-extended", 2, "not those of the commit")
	c.expect("test -e .extended", 1, "")
}

func TestPartsAddUpToTheWhole(t *testing.T) {
	testenv.Long(t)
	c := newCheckout(t)
	c.expect("for part in 1/3 2/3 3/3; do make checker NAME=shard PART=$part GO=echo; done", 0,
		"-first-life=0 -lives=666 .*-first-life=666 -lives=667 .*-first-life=1333 -lives=667 ")
	for _, part := range []string{"0/3", "4/3", "2", "a/b", "1/2001"} {
		c.expect("make checker NAME=shard GO=echo PART="+part, 2, "^PART=.* is no part")
	}
	c.expect("make checker NAME=topic GO=echo PART=1/2", 2, "topic has no parts")
}

func TestNamedChecksExist(t *testing.T) {
	testenv.Long(t)
	c := newCheckout(t)
	text := manual.ReadFile(t, "CONTRIBUTING.md") + manual.ReadFile(t, ".github/workflows/ci.yml")
	lists := regexp.MustCompile(`ci-extended NAME='(.*?)'|check: \[([^]]*)\]`).FindAllStringSubmatch(text, -1)
	if len(lists) < 2 {
		t.Fatalf("found only these names: %q", lists)
	}
	for _, list := range lists {
		for _, name := range checkName.FindAllString(list[1]+list[2], -1) {
			c.expect(".ci/extended list", 0, `(?m)^`+name+`(-1)? `)
		}
	}
}

var checkName = regexp.MustCompile(`[a-z0-9-]+`)

// A step that nothing calls would fail unseen.
func TestEachStepIsCalled(t *testing.T) {
	callers := manual.ReadFile(t, ".ci/run") + manual.ReadFile(t, ".ci/extended") + manual.ReadFile(t, ".github/workflows/nightly.yml")
	steps := manual.ReadFile(t, ".ci/step")
	callers += strings.Join(regexp.MustCompile(`(?m)^ +run_entries .*`).FindAllString(steps, -1), " ")
	words := checkName.FindAllString(regexp.MustCompile(`#.*`).ReplaceAllString(callers, ""), -1)
	entries := regexp.MustCompile(`(?m)^    ([a-z0-9-]+)\) ## `).FindAllStringSubmatch(steps, -1)
	if len(entries) == 0 {
		t.Fatal("found no steps")
	}
	for _, entry := range entries {
		isShorthand := entry[1] == "test-long-sequential" // for two other steps
		if !isShorthand && !slices.Contains(words, entry[1]) {
			t.Errorf("nothing runs the step %s: add it to .ci/run or .ci/extended", entry[1])
		}
	}
}
