//go:build linux

// Compare measures serf on memberlist and on both modes of the bridge, and prints one table in
// Markdown. Each member is a process, and one cluster runs at a time. It needs a machine without
// other load, and without other traffic on the loopback interface.
//
//	go run ./compare -n 16,128
package main
