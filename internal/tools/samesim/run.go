package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/sim/fingerprint"
)

// result is the outcome of one test.
type result struct {
	Fingerprints int
	// Sum is the sum of the fingerprints, so the order in which parallel subtests print them does not matter.
	Sum    uint64
	Failed bool
}

// results has the result of each test of a package, by its name.
type results map[string]result

// runTests runs each selected test of a package in a process of its own, which tells whose fingerprints it prints.
func runTests(folder string, selected *regexp.Regexp) (results, error) {
	temporary, err := os.MkdirTemp("", "samesim")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temporary)
	program := filepath.Join(temporary, "test.exe")
	if _, err := output(folder, "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", program); err != nil {
		return nil, err
	}
	tests, err := output(folder, program, "-test.list=^Test")
	if err != nil {
		return nil, err
	}
	var (
		all     = make(results)
		mu      sync.Mutex // guards all
		running sync.WaitGroup
		cores   = make(chan struct{}, runtime.GOMAXPROCS(0))
	)
	for test := range strings.FieldsSeq(tests) {
		if !selected.MatchString(test) {
			continue
		}
		cores <- struct{}{}
		running.Go(func() {
			r := runTest(folder, program, test)
			<-cores
			mu.Lock()
			defer mu.Unlock()
			all[test] = r
		})
	}
	running.Wait()
	return all, nil
}

var printed = regexp.MustCompile(fingerprint.Prefix + "([0-9a-f]{16})")

func runTest(folder, program, test string) result {
	command := exec.Command(program, "-test.run=^"+test+"$", "-test.timeout=20m")
	command.Dir = folder
	command.Env = append(command.Environ(), fingerprint.Variable+"=1", "TEST_SLOW=1", "TEST_LONG=0")
	out, err := command.CombinedOutput()
	r := result{Failed: err != nil}
	for _, match := range printed.FindAllSubmatch(out, -1) {
		value, _ := strconv.ParseUint(string(match[1]), 16, 64) // the pattern admits only valid numbers
		r.Sum += value
		r.Fingerprints++
	}
	return r
}

// output runs a program in a folder, and returns its standard output.
func output(folder, program string, arguments ...string) (string, error) {
	var problems strings.Builder
	command := exec.Command(program, arguments...)
	command.Dir = folder
	command.Stderr = &problems
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s, in %s: %w\n%s", command, folder, err, &problems)
	}
	return string(out), nil
}
