//go:build !unix

package rusage

import "time"

// Self returns zeros, because this system has no portable interface for them.
func Self() (cpu time.Duration, memory uint64) { return 0, 0 }

// CPU returns 0, because this system has no portable interface for it.
func CPU() time.Duration { return 0 }
