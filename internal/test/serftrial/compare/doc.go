//go:build linux

// Compare measures serf on memberlist and on both modes of the bridge, and prints one table in
// Markdown. Each member is a process, and one cluster runs at a time. It needs a machine without
// other load, and without other traffic on the loopback interface.
//
//	go run ./compare -n 16,128
//
// The performance targets for 128 processes on the bridge are that all see a crash within 5 s (median),
// new tags within 0.2 s, and a new address within 2 s. Crash detection is borderline, especially just
// after a join.
package main
