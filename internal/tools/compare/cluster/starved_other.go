//go:build !linux

package main

import "time"

// processStarved returns 0: these systems do not report the times.
func processStarved() (ran, waited time.Duration) { return 0, 0 }
