//go:build amd64 || arm64

package nettest

import (
	"net"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/internal/agent/dns"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// Emulators and sandboxes lack socket options.
func TestClusterFormsWithoutSocketOptions(t *testing.T) {
	testenv.Kernel(t)
	formKernelClusters(t, refuseSocketOptions)
}

func TestDNSListensWithoutSocketOptions(t *testing.T) {
	testenv.Kernel(t)
	refuseSocketOptions(t)
	var system net.ListenConfig
	sockets, err := dns.Listen(t.Context(), dns.Network{ListenPacket: system.ListenPacket, Listen: system.Listen}, loopback)
	if err != nil {
		t.Fatal(err)
	}
	_ = sockets.Close() // they were never used
}

// refuseSocketOptions lets setsockopt fail for the calling goroutine, except with the two options on which package net
// insists. Its thread ends with it.
func refuseSocketOptions(t *testing.T) {
	const (
		load    = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		ifEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K // skips Jt instructions, or else Jf
		// These are offsets in the kernel's struct seccomp_data.
		call, level, option = 0, 24, 32
	)
	filter := []unix.SockFilter{
		{Code: load, K: call},
		{Code: ifEqual, K: unix.SYS_SETSOCKOPT, Jf: 6},
		{Code: load, K: level},
		{Code: ifEqual, K: unix.SOL_SOCKET, Jf: 3},
		{Code: load, K: option},
		{Code: ifEqual, K: unix.SO_BROADCAST, Jt: 2},
		{Code: ifEqual, K: unix.SO_REUSEADDR, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOPROTOOPT)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		testenv.Unavailable(t, "the kernel cannot restrict a thread: %v", err)
	}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		testenv.Unavailable(t, "the kernel has no seccomp filters: %v", errno)
	}
}
