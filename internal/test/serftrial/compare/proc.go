//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"
)

// traffic counts IP packets, and their bytes with headers.
type traffic struct{ bytes, packets float64 }

// loopbackTraffic returns what the loopback interface has carried. A transport that counts would
// change the measured program, because the bridge treats memberlist's own transport differently.
func loopbackTraffic() (t traffic, err error) {
	err = scanAfter("/proc/self/net/dev", " lo:", &t.bytes, &t.packets)
	return t, err
}

// residentBytes returns the resident memory of a process, including the pages of the program.
func residentBytes(pid int) (float64, error) {
	var kibibytes float64
	err := scanAfter(fmt.Sprintf("/proc/%d/status", pid), "VmRSS:", &kibibytes)
	return kibibytes * 1024, err
}

// scanAfter reads the numbers that follow a label in a file.
func scanAfter(file, label string, numbers ...any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(string(text), label)
	if _, err := fmt.Sscan(rest, numbers...); err != nil {
		return fmt.Errorf("%s has no numbers after %q: %w", file, label, err)
	}
	return nil
}
