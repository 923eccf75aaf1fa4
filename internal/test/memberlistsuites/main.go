package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
)

var (
	only     = flag.String("only", "", "run only the packages whose import path contains this text")
	onFlag   = flag.String("on", "", "a list of plain (memberlist without the bridge), both and alone; by default the modes that have to pass")
	pattern  = flag.String("run", ".", "run only the tests that match this regular expression")
	count    = flag.Int("count", 1, "how often to run each package")
	race     = flag.Bool("race", false, "use the race detector")
	parallel = flag.Int("parallel", 2, "how many packages run at once, if there are network namespaces")
	keep     = flag.Bool("keep", false, "keep the output of the tests, also if all pass")
)

func main() {
	flag.Parse()
	if err := runAll(); err != nil {
		fmt.Fprintln(os.Stderr, "make memberlist-suites:", err)
		os.Exit(1)
	}
}

func runAll() error {
	ons := strings.FieldsFunc(*onFlag, func(r rune) bool { return r == ',' })
	if slices.ContainsFunc(ons, func(on string) bool { return on != plain && on != both && on != alone }) {
		return fmt.Errorf("-on %s: give a list of plain, both and alone, such as plain,both", *onFlag)
	}
	if *count < 1 || *parallel < 1 {
		return errors.New("-count and -parallel must be at least 1")
	}
	work, err := os.MkdirTemp("", "memberlist-suites-")
	if err != nil {
		return err
	}
	runs, err := prepare(work, ons)
	if err != nil {
		os.RemoveAll(work)
		return err
	}

	allPassed := execute(runs)
	for _, r := range runs {
		os.Remove(r.program.file) // large, and of no use for reading the output
	}
	switch {
	case !allPassed:
		return fmt.Errorf("failed; the output of the tests is in %s", work)
	case *keep:
		fmt.Println("the output of the tests is in", work)
		return nil
	}
	return os.RemoveAll(work)
}

// prepare compiles all selected tests first, so that no compiler takes the CPU from a test.
func prepare(work string, ons []string) (runs []run, err error) {
	for _, s := range suites {
		if !strings.Contains(s.path, *only) {
			continue
		}
		programs := make(map[bool]*program) // the modes of the bridge share one
		for _, on := range s.runsOn(ons) {
			bridged := on != plain
			if programs[bridged] == nil {
				if programs[bridged], err = compile(s, bridged, work); err != nil {
					return nil, err
				}
			}
			p := programs[bridged]
			for i := 0; i < *count && len(p.tests) > 0; i++ {
				runs = append(runs, run{suite: s, program: p, on: on, files: fmt.Sprintf("%s/%s-%s-%d", work, s.fileName(), on, i+1)})
			}
		}
	}
	if len(runs) == 0 {
		return nil, errors.New("no test matches -only and -run")
	}
	return runs, nil
}

// execute prints the report of each run when it ends, and returns whether all have passed.
func execute(runs []run) bool {
	prefix, err := isolation()
	if err != nil {
		fmt.Printf("NO NETWORK NAMESPACE (%v): the tests use this machine's network, one package at a time\n", err)
		*parallel = 1 // the tests have fixed ports
	}
	var (
		running   sync.WaitGroup
		slots     = make(chan struct{}, *parallel)
		mutex     sync.Mutex
		allPassed = true
	)
	for _, r := range runs {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			report, ok := r.execute(prefix).judge(r.suite, r.on)
			mutex.Lock()
			defer mutex.Unlock()
			fmt.Print(report)
			allPassed = allPassed && ok
		})
	}
	running.Wait()
	return allPassed
}
