//go:build linux

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file reads what processes have used from the kernel, in the same way for all systems.

// usage is what some processes have used.
type usage struct {
	// cpu is their time in user and system mode.
	cpu time.Duration
	// written counts the bytes that they have caused to go to the disk, in whole pages.
	written int64
}

func (u usage) plus(v usage) usage  { return usage{u.cpu + v.cpu, u.written + v.written} }
func (u usage) minus(v usage) usage { return usage{u.cpu - v.cpu, u.written - v.written} }

func usageOf(pid int) (usage, error) {
	var used unix.Timespec
	clock := int32(^pid<<3 | 2) // as clock_getcpuclockid(3) computes it
	clockErr := unix.ClockGettime(clock, &used)
	written, err := numberAfter(fmt.Sprintf("/proc/%d/io", pid), "write_bytes:")
	return usage{time.Duration(used.Nano()), written}, errors.Join(clockErr, err)
}

// loopbackBytes counts the traffic of all processes in this network namespace.
func loopbackBytes() (int64, error) { return numberAfter("/proc/self/net/dev", " lo:") }

func numberAfter(file, label string) (number int64, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), label)
	if _, err := fmt.Sscan(rest, &number); err != nil {
		return 0, fmt.Errorf("%s has no number after %q: %w", file, label, err)
	}
	return number, nil
}

// diskBytes returns the space that the files in a folder take, as du does.
func diskBytes(dir string) (sum int64, err error) {
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // a running member has removed it
			return nil
		}
		if err == nil {
			sum += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	return sum, err
}
