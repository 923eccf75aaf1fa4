package sharded_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// The tests of this file measure the live heap of one member, which has a process of its own. A second member and the clients
// are in the process of the test. There are two copies, so the measured member frees no data that could hide a growth.

// measuredVariable is set in the process of the measured member.
const measuredVariable = "SHARDED_MEASURED_MEMBER"

// The target is at most 64 MiB of heap growth.
func TestHandoverAddsLittleToTheSender(t *testing.T) {
	testenv.Long(t)
	const keys, size, limit = 100_000, 2 << 10, 64 << 20
	for _, shards := range []int{1024, 1} {
		t.Run(fmt.Sprint(shards, "-shards"), func(t *testing.T) {
			sender := startMeasured(t, shards, func(m *heapMember) {
				testenv.Eventually(t, "all shards", func() bool { return m.held() == shards })
				for i := range keys {
					key := fmt.Sprint("key-", i)
					if err := m.service.Do(t.Context(), key, func(uint64) { _ = m.Load(key, make([]byte, size)) }); err != nil {
						t.Fatal(err)
					}
				}
			})
			if sender == nil {
				return
			}
			before := sender.heap("reset")
			receiver := startHeapMember(t, "receiver", shards, sender.gossip)
			receiver.awaitSecondMember(t)
			count := 0
			receiver.texts.Range(func(_, _ any) bool { count++; return true })
			if count != keys {
				t.Fatalf("the receiver has %d keys", count)
			}
			sender.checkGrowth(before, limit)
		})
	}
}

// A member admits 64 MiB of bodies. A member that passes them on gets each back as the follower, in a message and decoded. The
// holder has three more copies until a change is confirmed: for the followers, in the message, and in the Store beside the old one.
func TestLargeRequestsTakeBoundedMemory(t *testing.T) {
	testenv.Long(t)
	const requests, shards, bodies, slack = 20, 64, 64 << 20, 32 << 20
	for _, c := range []struct {
		name   string
		isHeld bool
		limit  int
	}{{"passed-on", false, 3*bodies + slack}, {"at-the-holder", true, 4*bodies + slack}} {
		t.Run(c.name, func(t *testing.T) {
			measured := startMeasured(t, shards, func(*heapMember) {})
			if measured == nil {
				return
			}
			other := startHeapMember(t, "other", shards, measured.gossip)
			other.awaitSecondMember(t)
			var keys []string
			for i := 0; len(keys) < 4; i++ {
				if key := fmt.Sprint("key-", i); (other.service.Shards().Owner([]byte(key)) != "other") == c.isHeld {
					keys = append(keys, key)
					measured.put(key, 0)
				}
			}
			before := measured.heap("reset")
			var clients sync.WaitGroup
			for i := range requests {
				clients.Go(func() { measured.put(keys[i%len(keys)], byte(i)) })
			}
			clients.Wait()
			measured.checkGrowth(before, c.limit)
		})
	}
}

// heapMember is a member with texts that PUT replaces.
type heapMember struct {
	notes
	node    *hearsay.Node
	service *sharded.Service
	address string
}

func startHeapMember(t *testing.T, id string, shards int, seeds ...string) *heapMember {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &heapMember{address: listener.Addr().String()}
	m.node, err = hearsay.Start(t.Context(), hearsay.Config{
		NodeID: id, Cluster: "memory", Seeds: seeds, PauseTolerance: 100 * time.Second,
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = m.node.Close(), listener.Close() })
	group, err := quorum.Start(m.node, quorum.Config{Expect: 1})
	if err != nil {
		t.Fatal(err)
	}
	config := sharded.Config{Placement: placement.Config{Shards: shards, Copies: 2, Quorum: group}, Timeout: testenv.Hung}
	m.service, err = sharded.Start(m.node, config, m)
	if err != nil {
		t.Fatal(err)
	}
	routes := http.NewServeMux()
	routes.Handle("PUT /{name}", m.service.Handler(nameOf, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		text := make([]byte, r.ContentLength)
		_, _ = io.ReadFull(r.Body, text) // it is in memory
		_ = m.Load(nameOf(r), text)
	})))
	go http.Serve(listener, m.service.Routes(routes)) // until the listener closes
	return m
}

// held returns the number of the shards that the member holds.
func (m *heapMember) held() (count int) {
	for shard := range m.service.Shards().Table().Shards() {
		if m.service.Shards().HoldsShard(shard) {
			count++
		}
	}
	return count
}

func (m *heapMember) awaitSecondMember(t *testing.T) {
	testenv.Eventually(t, "two members with all data", func() bool {
		table := m.service.Shards().Table()
		return len(table.Members()) == 2 && table.Settled()
	})
}

// measuredMember is the process of a heapMember.
type measuredMember struct {
	t               *testing.T
	gossip, address string
	commands        io.Writer
	answers         *bufio.Reader
}

// startMeasured runs the present test again in another process. There it runs a prepared member until the first process ends the
// test, and returns nil.
func startMeasured(t *testing.T, shards int, prepare func(*heapMember)) *measuredMember {
	if os.Getenv(measuredVariable) != "" {
		m := startHeapMember(t, "measured", shards)
		prepare(m)
		fmt.Println(m.node.LocalAddr(), m.address)
		reportHeap()
		return nil
	}
	cmd := process.Self(measuredVariable+"=1", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	// Otherwise all that is allocated during a collection counts as live.
	cmd.Env = append(cmd.Env, "GODEBUG=gcstoptheworld=1")
	p := process.StartPipedIn(t, "the measured member", cmd)
	m := &measuredMember{t: t, commands: p.Input, answers: bufio.NewReader(p.Output)}
	m.scan(&m.gossip, &m.address)
	return m
}

// reportHeap answers each line of the input with the greatest live heap since the last line "reset". A collection follows
// each growth of the heap by a tenth, so it can miss a shorter peak of that size.
func reportHeap() {
	var peak atomic.Uint64
	live := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	var afterCollection func(int)
	afterCollection = func(int) {
		runtime.AddCleanup(new([32]byte), afterCollection, 0)
		peak.Store(max(peak.Load(), live()))
	}
	afterCollection(0)
	debug.SetGCPercent(10)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if lines.Text() == "reset" {
			runtime.GC()
			runtime.GC() // a sync.Pool releases its content in the second collection
			peak.Store(live())
		}
		fmt.Println(peak.Load())
	}
}

func (m *measuredMember) scan(values ...any) {
	line, _ := m.answers.ReadString('\n')
	if _, err := fmt.Sscanln(line, values...); err != nil {
		rest, _ := io.ReadAll(m.answers)
		m.t.Fatalf("the measured member has printed %s%s: %v", line, rest, err)
	}
}

// heap gives a line to reportHeap.
func (m *measuredMember) heap(command string) (size int) {
	fmt.Fprintln(m.commands, command)
	m.scan(&size)
	return size
}

func (m *measuredMember) checkGrowth(before, limit int) {
	growth := m.heap("peak") - before
	if m.t.Logf("the live heap of %d MiB has grown by up to %.1f MiB", before>>20, float64(growth)/(1<<20)); growth > limit {
		m.t.Errorf("want at most %d MiB", limit>>20)
	}
}

// put sets a key to the largest value that consists of one byte.
func (m *measuredMember) put(key string, b byte) {
	request, err := http.NewRequestWithContext(m.t.Context(), http.MethodPut, "http://"+m.address+"/"+key, bytes.NewReader(bytes.Repeat([]byte{b}, sharded.MaxBytes)))
	if err != nil {
		m.t.Error(err)
		return
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		m.t.Error(err)
		return
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		m.t.Errorf("PUT %s: %s %s", key, response.Status, body)
	}
}
