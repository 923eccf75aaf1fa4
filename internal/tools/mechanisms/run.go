package main

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"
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

// program is the compiled tests of a package, with a switch for each mechanism.
type program struct {
	folder, file string
	// hasPassed holds the tests that have passed with all mechanisms.
	hasPassed map[string]bool
}

// compile compiles the tests of a package into a file beside the overlay, in place of the previous ones.
func compile(folder, overlay string) (*program, error) {
	file := filepath.Join(filepath.Dir(overlay), "package.test")
	command := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay="+overlay, "-o="+file)
	command.Dir = folder // it may be another module
	if out, err := command.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("the tests of %s do not compile with the switches: %w\n%s", folder, err, out)
	}
	return &program{folder, file, make(map[string]bool)}, nil
}

// findTest returns a test that passes only with the mechanism. It tries the cheap ones first.
func (p *program) findTest(m mechanism) (finding, error) {
	selections := []selection{{m.test, true}, {"", false}, {"", true}}
	if m.test == "" {
		selections = selections[1:]
	}
	for _, s := range selections {
		found, err := p.run(s, m.name)
		if err != nil {
			return finding{}, err
		}
		if found.test != "" {
			return found, p.control(found.test)
		}
	}
	return finding{}, errors.New("NO TEST FAILS in " + p.folder)
}

// control returns an error unless a test passes with all mechanisms.
func (p *program) control(test string) error {
	if p.hasPassed[test] {
		return nil
	}
	found, err := p.run(selection{test, true}, "")
	if found.test != "" {
		err = fmt.Errorf("%s of %s also fails with the mechanism: repair that first", test, p.folder)
	}
	p.hasPassed[test] = err == nil
	return err
}

// run runs the selected tests without the mechanism named off, up to the first that fails.
func (p *program) run(s selection, off string) (finding, error) {
	command := exec.Command(p.file, "-test.failfast", "-test.timeout="+timeout)
	command.Dir = p.folder
	if s.test != "" {
		command.Args = append(command.Args, "-test.run=^"+s.test+"$")
	}
	// With RAPID_NOFAILFILE, a failed property leaves no file.
	command.Env = append(command.Environ(), switchVariable+"="+off, "TEST_LONG=0", "RAPID_NOFAILFILE=1")
	if s.withLong {
		command.Env = append(command.Env, "TEST_LONG=1")
	}
	command.WaitDelay = time.Second // a failed test may leave a process that holds its output open
	out, err := command.CombinedOutput()
	if err == nil {
		return finding{}, nil
	}
	if found := findingIn(out); found.test != "" {
		return found, nil
	}
	return finding{}, fmt.Errorf("the tests of %s: %w\n%s", p.folder, err, out)
}

var (
	failed = regexp.MustCompile(`(?m)^--- FAIL: (\w+)`)
	hung   = regexp.MustCompile(`(?m)^panic: test timed out .*\s+running tests:\s+(\w+)`)
)

// findingIn returns the test that the output of go test blames. After a crash there may be none.
func findingIn(out []byte) finding {
	if match := failed.FindSubmatch(out); match != nil {
		return finding{test: string(match[1])}
	}
	if match := hung.FindSubmatch(out); match != nil {
		return finding{test: string(match[1]), hasHung: true}
	}
	return finding{}
}
