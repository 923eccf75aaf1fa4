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

// watchDevice returns a function that limits usage.written to what the device of a folder has written since. Both numbers can
// only be too high: the device also serves other programs, and for a small write the kernel charges a process a whole unit of
// its cache, of up to 2 MiB. A file system without a device of its own sets no limit.
func watchDevice(dir string) (limit func(usage) usage) {
	before, beforeErr := deviceBytes(dir)
	return func(u usage) usage {
		after, afterErr := deviceBytes(dir)
		if beforeErr == nil && afterErr == nil {
			u.written = min(u.written, after-before)
		}
		return u
	}
}

func deviceBytes(dir string) (int64, error) {
	const sectorBytes = 512
	var info unix.Stat_t
	if err := unix.Stat(dir, &info); err != nil {
		return 0, err
	}
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(uint64(info.Dev)), unix.Minor(uint64(info.Dev))))
	if err != nil {
		return 0, err
	}
	var other, sectors int64
	_, err = fmt.Sscan(string(text), &other, &other, &other, &other, &other, &other, &sectors)
	return sectors * sectorBytes, err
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
