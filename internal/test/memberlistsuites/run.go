package main

import (
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// run is one execution of the tests of a suite.
type run struct {
	suite   suite
	program *program
	on      string
	// files is the beginning of the names of the run's files.
	files string
}

// execute runs the tests. prefix contains the words that isolate a command.
func (r run) execute(prefix []string) result {
	logFile, profile := r.files+".log", r.files+".cover"
	words := append(slices.Clone(prefix), r.program.file, "-test.v", "-test.timeout=15m", "-test.run="+*pattern,
		"-test.skip=^("+strings.Join(slices.Collect(maps.Keys(r.suite.omitted)), "|")+")$")
	if r.on != plain {
		words = append(words, "-test.coverprofile="+profile)
	}
	command := exec.Command(words[0], words[1:]...)
	command.Dir = r.program.folder
	// serf skips a test if CI is set.
	command.Env = append(os.Environ(), "HEARSAY_MEMBERLIST="+r.on, "CI=")

	began := time.Now()
	printed, err := command.CombinedOutput()
	res := result{tests: r.program.tests, printed: string(printed), exit: err, took: time.Since(began), logFile: logFile}
	res.problem = os.WriteFile(logFile, printed, 0o666)
	if res.problem == nil && r.on != plain {
		res.created, res.problem = callsOfCreate(replacementFolder, profile)
	}
	return res
}
