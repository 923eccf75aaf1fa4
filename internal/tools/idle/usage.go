package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// usage is a sum of the counters that Linux keeps for each thread.
type usage struct {
	// wakeUps counts the voluntary context switches. A thread makes one each time it goes to sleep.
	wakeUps int64
	// cpu is the time on a core.
	cpu time.Duration
}

func (u *usage) addProcess(pid int) error {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // the pattern is valid
	if len(threads) == 0 {
		return errors.New("/proc lists no threads: use Linux")
	}
	for _, thread := range threads {
		switches, err := numberAfter("\nvoluntary_ctxt_switches:", thread+"/status")
		if err != nil {
			return err
		}
		nanoseconds, err := numberAfter("", thread+"/schedstat")
		if err != nil {
			return err
		}
		u.wakeUps += switches
		u.cpu += time.Duration(nanoseconds)
	}
	return nil
}

// numberAfter returns the number that follows a label in a file. An empty label stands for the start.
func numberAfter(label, file string) (number int64, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), label)
	_, err = fmt.Sscan(rest, &number)
	if err != nil {
		return 0, fmt.Errorf("%s has no number after %q: %w", file, label, err)
	}
	return number, nil
}
