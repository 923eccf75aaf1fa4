package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// heapGauge notes the largest live heap that the collector finds.
type heapGauge struct {
	peak   atomic.Int64
	isDone atomic.Bool
}

func liveHeap() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// follow runs again after each collection.
func (g *heapGauge) follow() {
	g.peak.Store(max(g.peak.Load(), liveHeap()))
	if !g.isDone.Load() {
		runtime.AddCleanup(new([64]byte), (*heapGauge).follow, g)
	}
}

// heapGrowth returns the most that the live heap grows while a function runs, in MiB.
func heapGrowth(run func()) int64 {
	defer debug.SetGCPercent(debug.SetGCPercent(50))
	runtime.GC()
	before, g := liveHeap(), new(heapGauge)
	g.follow()
	run()
	g.isDone.Store(true)
	return (g.peak.Load() - before) >> 20
}

// Within 256 MiB, an agent leaves 192 MiB to the heap, and a third of that to its cluster state.
func TestLongListsTakeBoundedMemory(t *testing.T) {
	testenv.Long(t)
	const limitMiB, large = 128, 8<<20 - 200
	list := func(element string, bytes int) string { return strings.Repeat(element+",", bytes/(len(element)+1)) }
	numbered := func(format string, bytes int) string {
		var text strings.Builder
		for i := 0; text.Len() < bytes; i++ {
			fmt.Fprintf(&text, format+",", i)
		}
		return text.String()
	}
	put := func(entries string) string { return `{"map":"links","entries":[` + entries + `]}` }
	putValue := func(value string) string { return put(`{"key":"k","value":` + value + `}`) }
	schema := t.TempDir()
	if err := os.WriteFile(filepath.Join(schema, "lists.proto"), []byte(`syntax = "proto3"; package app.v1;
		import "google/protobuf/struct.proto"; import "hearsay/v1/annotations.proto";
		message List { option (hearsay.v1.message).topic = "t"; google.protobuf.Value all = 1; }
		service Lists { rpc Take(List) returns (List); }`), 0o600); err != nil {
		t.Fatal(err)
	}
	inBubble(t, func(t *testing.T, h host) {
		agent := h.startKV(t, "agent", "-set", "probe_interval=1s", "-set", "cluster=test", "-schema", schema)
		startLinks[wire.Value](t, h, gossip.Config{NodeID: "holder", Cluster: "test", Seeds: []string{agent.bound}}, 1)
		client := &http.Client{Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}
		for _, c := range []struct {
			name, path, body, want string
			clients                int
		}{
			{"empty entries", "maps/put", put(list("{}", large) + "{}"), "the key is missing", 1},
			{"empty writes", "kv", `{"writes":[` + list("{}", large) + "{}]}", "write 1:", 1},
			{"a bad last entry", "maps/put", put(list(`{"key":"","value":0}`, large) + "{}"), "the key is missing", 1},
			{"a bad last write", "kv", `{"writes":[` + list(`{"remove":"k"}`, 900<<10) + "{}]}", "exactly one", 1},
			{"a long list", "maps/put", putValue("[" + list("[]", 1<<20) + "0]"), "split it", 1},
			{"a long object", "maps/put", putValue("{" + numbered(`"%x":0`, large) + `"":0}`), "split it", 1},
			{"a long encoding", "maps/put", putValue(`0,"encoded":"` + strings.Repeat("MgAyADIA", large/8) + `"`), "use up to", 1},
			{"a long name", "maps/put", put(`{"` + strings.Repeat("<", large) + `":0}`), "unknown field", 1},
			{"many clients", "maps/put", putValue("[" + list("0", large) + "0]"), "split it", 12},
			{"a long message", "publish", `{"topic":"t","json":{"all":[` + list("[]", 1<<20-100) + "0]}}", "too_large", 1},
			{"a long request", "call", `{"method":"app.v1.Lists/Take","json":{"all":[` + list("[]", 500<<10) + "0]}}", "too_large", 1},
			{"many members", "call", `{"method":"m","members":[` + numbered(`"%x"`, 500<<10) + `"z"]}`, "gone", 1},
		} {
			post := func() {
				url := strings.Replace(agent.address, "tcp", "http", 1) + "/v1/" + c.path
				answer, err := client.Post(url, "application/json", strings.NewReader(c.body))
				if err != nil {
					t.Errorf("%s: %v", c.name, err)
					return
				}
				defer answer.Body.Close()
				if text, _ := io.ReadAll(io.LimitReader(answer.Body, 4096)); !strings.Contains(string(text), c.want) {
					t.Errorf("%s: the answer is %.300s", c.name, text)
				}
			}
			growth := heapGrowth(func() {
				var clients sync.WaitGroup
				for range c.clients {
					clients.Go(post)
				}
				clients.Wait()
			})
			t.Logf("%s: %d MiB", c.name, growth)
			if growth > limitMiB {
				t.Errorf("%s: the heap grows by %d MiB", c.name, growth)
			}
		}
	})
}

func TestMapPutTakesMoreEntriesThanAnUpdateOfClusterState(t *testing.T) {
	testenv.Slow(t)
	withMapRig(t, func(r mapRig) {
		var entries strings.Builder
		for i := range 1 << 16 {
			fmt.Fprintf(&entries, `{"key":"%d","value":"","expires":"1999-01-01T00:00:00Z"},`, i)
		}
		body := `{"map":"words","entries":[` + entries.String() + `{"key":"k","value":"v"}]}`
		requireAll(r.T, r.request(r.address+"/v1/maps/put", body), `"written":1,"expired":65536`)
	})
}
