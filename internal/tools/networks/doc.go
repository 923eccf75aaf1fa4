// Command networks measures the transports on the kernel's sockets, over a link that delays, limits and loses packets.
// "make compare NAME=networks" runs it. It needs Linux and root.
//
// Each trial is a process with a network namespace of its own, so no packet leaves the machine. The command fails if TCP
// misses a bar.
package main
