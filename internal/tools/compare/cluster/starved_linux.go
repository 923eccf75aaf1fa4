package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// processStarved returns how long the threads of this process have run, and how long they were
// runnable but waited for a core. The wait shows that the machine was too busy for exact results.
func processStarved() (ran, waited time.Duration) {
	tasks, _ := filepath.Glob("/proc/self/task/*/schedstat")
	for _, name := range tasks {
		text, err := os.ReadFile(name)
		if err != nil {
			continue // the thread has ended
		}
		var on, off time.Duration
		if _, err := fmt.Sscan(string(text), &on, &off); err == nil {
			ran, waited = ran+on, waited+off
		}
	}
	return ran, waited
}
