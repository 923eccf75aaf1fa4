package testenv_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// goTest runs one test of testdata/cached, with the cache of results.
func goTest(test string, flags ...string) string {
	command := exec.Command("go", "test", "-vet=off", "-run=^"+test+"$", "./testdata/cached")
	command.Args = append(command.Args, flags...)
	command.Env = append(command.Environ(), "TEST_LONG=1", "TEST_NO_SKIP=0")
	output, _ := command.CombinedOutput() // the text tells of a failure
	return string(output)
}

func TestCacheAnswersOnlyIfItSeesAllInputs(t *testing.T) {
	testenv.Long(t)
	for test, isCached := range map[string]bool{
		"TestComputes":           true,
		"TestStartsAProcess":     false,
		"TestEndsAProcessLate":   false,
		"TestLacksAProgram":      false,
		"TestReadsAnotherModule": false,
	} {
		goTest(test)
		if second := goTest(test); !strings.HasPrefix(second, "ok") || strings.Contains(second, "(cached)") != isCached {
			t.Errorf("%s: want cached = %t, but the second run prints: %s", test, isCached, second)
		}
	}
}

func TestSizeRefusesToInitializeAVariable(t *testing.T) {
	testenv.Long(t)
	if output := goTest("TestComputes", "-tags=early"); !strings.Contains(output, "call it in the test") {
		t.Errorf("the test prints: %s", output)
	}
}
