package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
)

// timeout only ends tests that hang. It is many times what the tests of any package need.
const timeout = "20m"

// finding is a test that has failed or has not ended. The zero value means that all tests have passed.
type finding struct {
	test    string
	hasHung bool
}

func (f finding) String() string {
	if f.hasHung {
		return "hung in " + f.test
	}
	return f.test
}

// selection is the tests of one run.
type selection struct {
	// test is the name of the only test, or "".
	test     string
	withLong bool
}

// findTest returns a test of a package that passes only with the mechanism. It tries the cheap ones first.
func (m *mechanism) findTest(folder string) (finding, error) {
	temporary, err := os.MkdirTemp("", "mechanisms")
	if err != nil {
		return finding{}, err
	}
	defer os.RemoveAll(temporary)
	overlay, err := m.writeOverlay(temporary)
	if err != nil {
		return finding{}, err
	}
	selections := []selection{{m.test, true}, {"", false}, {"", true}}
	if m.test == "" {
		selections = selections[1:]
	}
	for _, s := range selections {
		found, err := s.run(folder, "-overlay="+overlay)
		if err != nil {
			return finding{}, err
		}
		if found.test == "" {
			continue
		}
		control, err := selection{found.test, true}.run(folder)
		if control.test != "" {
			err = fmt.Errorf("%s of %s also fails with the mechanism: repair that first", control.test, folder)
		}
		return found, err
	}
	return finding{}, errors.New("NO TEST FAILS in " + folder)
}

// run runs the selected tests of a package, up to the first that fails.
func (s selection) run(folder string, flags ...string) (finding, error) {
	command := exec.Command("go", "test", ".", "-vet=off", "-failfast", "-timeout="+timeout)
	command.Dir = folder // it may be another module
	command.Args = append(command.Args, flags...)
	if s.test != "" {
		command.Args = append(command.Args, "-run=^"+s.test+"$")
	}
	command.Env = append(os.Environ(), "TEST_LONG=0", "RAPID_NOFAILFILE=1") // a failed property leaves no file
	if s.withLong {
		command.Env = append(command.Env, "TEST_LONG=1")
	}
	out, err := command.CombinedOutput()
	if err == nil {
		return finding{}, nil
	}
	if found := findingIn(out); found.test != "" {
		return found, nil
	}
	return finding{}, fmt.Errorf("go test: %w\n%s", err, out)
}

var (
	failed = regexp.MustCompile(`(?m)^--- FAIL: (\w+)`)
	hung   = regexp.MustCompile(`(?m)^panic: test timed out .*\s+running tests:\s+(\w+)`)
)

// findingIn returns the test that the output of go test blames. After an error of the build there is none.
func findingIn(out []byte) finding {
	if match := failed.FindSubmatch(out); match != nil {
		return finding{test: string(match[1])}
	}
	if match := hung.FindSubmatch(out); match != nil {
		return finding{test: string(match[1]), hasHung: true}
	}
	return finding{}
}
