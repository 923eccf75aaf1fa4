package nodetest_test

import (
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// gone is the address of a host without a node. The memory network has no such address.
var gone = netip.MustParseAddrPort("192.0.2.99:7946")

func logTo(j *journal) *slog.Logger { return slog.New(slog.NewTextHandler(j, nil)) }

// The name of the seeds still has the address of an old pod when the node starts.
func TestStaleNameDelaysJoinBySeconds(t *testing.T) {
	testenv.Slow(t)
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, 10*time.Millisecond)
		seed := start(t, quick(hearsay.Config{NodeID: "a", Transport: open("a")}))
		names := &mutableResolver{}
		names.set(nil, gone)
		n := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Resolver: names, SeedInterval: time.Hour}))
		after(500 * time.Millisecond)
		names.set(nil, seed.LocalAddr())
		begin := time.Now()
		if err := n.WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(begin); waited > 3*time.Second {
			t.Errorf("joined %v after the name was correct", waited)
		}
		calls := names.count()
		after(25 * time.Minute) // the shortest interval is half of an hour
		if more := names.count() - calls; more > 1 {
			t.Errorf("a node that has joined asks %d times in 25 minutes", more)
		}
	})
}

// The seeds are a name that has only the addresses of ready nodes, or all their hosts are gone. The
// log shows the command that ends the wait.
func TestLogExplainsHowToStartCluster(t *testing.T) {
	for name, addresses := range map[string][]netip.AddrPort{"without addresses": nil, "with addresses of lost hosts": {gone}} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				open := openMemory(t, 10*time.Millisecond)
				names := &mutableResolver{}
				names.set(nil, addresses...)
				var j journal
				a := start(t, quick(hearsay.Config{NodeID: "a", Transport: open("a"), Resolver: names, Logger: logTo(&j)}))
				b := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Resolver: names}))
				after(10 * time.Minute)
				lines := j.lines("hearsay join")
				if a.Joined() || b.Joined() || len(lines) != 1 {
					t.Fatalf("joined: %v, %v; the log has %q", a.Joined(), b.Joined(), lines)
				}
				address := regexp.MustCompile(`hearsay join ([^" ]+)`).FindStringSubmatch(lines[0])[1]
				if err := a.Join(testenv.Context(t), address); err != nil || !a.Joined() {
					t.Fatalf("after the command, joined is %v, %v", a.Joined(), err)
				}
				names.set(nil, a.LocalAddr()) // it is ready now
				awaitAll(t, a, b)
			})
		})
	}
}

// All other seeds are gone for good. Two nodes that start alone merge when one is the seed of the
// other.
func TestLastNodeStartsAloneAfterItsLimit(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, 10*time.Millisecond)
		names := &mutableResolver{}
		names.set(nil, gone)
		var j journal
		begin := time.Now()
		a := start(t, quick(hearsay.Config{NodeID: "a", Transport: open("a"), Resolver: names, StartAloneAfter: 20 * time.Second, Logger: logTo(&j)}))
		b := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Seeds: []string{gone.String()}, StartAloneAfter: 20 * time.Second}))
		for _, n := range []*hearsay.Node{a, b} {
			if err := n.WaitJoined(testenv.Context(t)); err != nil {
				t.Fatal(err)
			}
		}
		if waited := time.Since(begin); waited < 20*time.Second || waited > 23*time.Second {
			t.Errorf("started after %v", waited)
		}
		j.await(t, "level=WARN", "starting a cluster alone", "finding=alone")
		names.set(nil, gone, b.LocalAddr())
		awaitAll(t, a, b)
	})
}

// The file has the first other members before the node has run for a minute, and a node that finds
// none of them after a restart says so.
func TestNodeMissesMembersOfLastRun(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, 10*time.Millisecond)
		file := filepath.Join(t.TempDir(), "state")
		var j journal
		run := func() *hearsay.Node {
			return start(t, quick(hearsay.Config{NodeID: "a", Transport: open("a"), StateFile: file, Logger: logTo(&j)}))
		}
		a := run()
		if err := a.WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
		after(5 * time.Second)
		b := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Seeds: []string{a.LocalAddr().String()}}))
		awaitAll(t, a, b)
		after(time.Second)
		content, err := os.ReadFile(file)
		var state struct{ Peers []netip.AddrPort }
		if err != nil || json.Unmarshal(content, &state) != nil || len(state.Peers) != 1 || state.Peers[0] != b.LocalAddr() {
			t.Fatalf("the file has %s, %v", content, err)
		}
		_, _ = a.Close(), b.Close()
		if lines := j.lines("last run"); len(lines) > 0 {
			t.Errorf("the first run logs %q", lines)
		}
		if err := run().WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
		j.await(t, "level=WARN", "no saved member responds", "finding=alone", b.LocalAddr().String())
	})
}
