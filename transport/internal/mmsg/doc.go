// Package mmsg makes the system calls recvmmsg and sendmmsg of Linux, without allocations.
package mmsg
