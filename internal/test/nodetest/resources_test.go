package nodetest_test

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The test counts the goroutines and sockets of the process, so it must not run in parallel with
// others. For sockets in memory, every bubble fails if a goroutine remains.
func TestClosedNodeReleasesGoroutinesAndSockets(t *testing.T) {
	testenv.Kernel(t)
	if runtime.GOOS != "linux" {
		testenv.NotApplicable(t, "only Linux shows the sockets of a process in /proc")
	}
	for _, m := range kernelTransports {
		t.Run(m.name, func(t *testing.T) {
			open := m.open(t)
			goroutines, sockets := runtime.NumGoroutine(), countSockets(t)
			for range 3 {
				nodes := startAll(t, open, "a", "b", "c")
				awaitAll(t, nodes...)
				if got := countSockets(t) - sockets; got != len(nodes) && m.name != "tcp" { // it has one for each connection, too
					t.Errorf("%d nodes have %d sockets", len(nodes), got)
				}
				leaveInAnyTime(t, nodes[2])
				for _, n := range nodes {
					_ = n.Close()
				}
			}
			awaitCount(t, "goroutines", goroutines, runtime.NumGoroutine)
			awaitCount(t, "sockets", sockets, func() int { return countSockets(t) })
		})
	}
}

// awaitCount waits until count returns at most want. A goroutine counts until it has
// returned, which is shortly after it has reported its end.
func awaitCount(t *testing.T, name string, want int, count func() int) {
	t.Helper()
	defer func() {
		if t.Failed() {
			stacks := make([]byte, 1<<20)
			t.Logf("there are %d %s:\n%s", count(), name, stacks[:runtime.Stack(stacks, true)])
		}
	}()
	testenv.Eventually(t, fmt.Sprintf("at most %d %s", want, name), func() bool { return count() <= want })
}

// countSockets returns the number of sockets of this process.
func countSockets(t *testing.T) int {
	const dir = "/proc/self/fd"
	entries, err := os.ReadDir(dir)
	if err != nil {
		testenv.Unavailable(t, "the system does not show open files: %v", err)
	}
	n := 0
	for _, entry := range entries {
		if target, err := os.Readlink(dir + "/" + entry.Name()); err == nil && strings.HasPrefix(target, "socket:") {
			n++
		}
	}
	return n
}

// A node needs one goroutine for the protocol and a few for its transport.
func TestNodeRunsAtMostFourGoroutines(t *testing.T) {
	testenv.Kernel(t)
	open := openKernelUDP(t)
	first := startAll(t, open, "a")[0]
	before := runtime.NumGoroutine()
	n := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Seeds: []string{first.LocalAddr().String()}}))
	if err := n.WaitJoined(testenv.Context(t)); err != nil {
		t.Fatal(err)
	}
	awaitCount(t, "goroutines", before+4, runtime.NumGoroutine)
}
