package main

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestFileTurnsOnWhatFlagsDo(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		file := filepath.Join(t.TempDir(), "node.yaml")
		const text = `{node_id: a, agent: {kv: true, kv_file: "{node_id}.db", kv_memory: 64KiB, admin: "tcp://127.0.0.1:7000",
 metrics: "127.0.0.1:9746", web: "127.0.0.1:9747", log: json, log_level: debug, leave_timeout: 1m}}`
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(adminVariable, "")
		a := awaitAgent(t, h.begin(t, "agent", "-config", file))
		a.await(t, `web UI started.*"address":"127.0.0.1:9747"`)
		h.mustRun(t, "kv", "set", "a", strings.Repeat("x", 40_000), "-wait", "all", "-admin", "tcp://127.0.0.1:7000")
		a.await(t, `"level":"DEBUG"|"msg":"admin`)
		if code, _, errs := h.invoke(t, "kv", "set", "b", strings.Repeat("x", 40_000), "-admin", a.address); code == exitDone || !strings.Contains(errs, "full") {
			t.Errorf("a write beyond kv_memory: %d, %s", code, errs)
		}
		if _, err := os.Stat(filepath.Join(filepath.Dir(file), "a.db")); err != nil {
			t.Error(err)
		}
		conn, err := h.Dial(t.Context(), "tcp", "127.0.0.1:9746")
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()

		t.Setenv(adminVariable, "tcp://127.0.0.1:7001")
		b := awaitAgent(t, h.begin(t, "agent", "-config", file, "-id", "b", "-listen", "127.0.0.1:0", "-kv=false", "-metrics=", "-web="))
		if code, _, _ := h.invoke(t, "kv", "list"); code == exitDone || b.address != "tcp://127.0.0.1:7001" {
			t.Errorf("the file is not overridden: kv list ends with %d at %s", code, b.address)
		}
		h.requirePlainError(t, "agent -check -set agent.kv_memory=1MiB", "add -kv")
	})
}

func TestHeapFollowsTheMemoryLimit(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		var limit, heap atomic.Int64
		h.MemoryLimit, h.SetHeapLimit = limit.Load, heap.Swap
		limit.Store(512 << 20)
		t.Setenv("GOMEMLIMIT", "1GiB")
		if h.startAgent(t, "own"); heap.Load() != 0 {
			t.Error("the agent has overridden GOMEMLIMIT")
		}
		t.Setenv("GOMEMLIMIT", "")
		if h.startAgent(t, "a"); heap.Load() != 384<<20 {
			t.Errorf("the heap's limit is %d at the start", heap.Load())
		}
		for next, want := range map[int64]int64{1 << 30: 768 << 20, 0: math.MaxInt64} {
			limit.Store(next)
			if time.Sleep(time.Minute); heap.Load() != want {
				t.Errorf("with the limit %d, that of the heap is %d, want %d", next, heap.Load(), want)
			}
		}
	})
}

func TestStoreFitsTheMemoryLimit(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		var limit, heap atomic.Int64
		h.MemoryLimit, h.SetHeapLimit = limit.Load, heap.Swap
		t.Setenv("GOMEMLIMIT", "")
		limit.Store(512 << 20)
		h.requireFailure(t, exitDone, "give -kv-memory 128MiB", "agent", "-check", "-strict", "-kv", ephemeralKV, "-kv-memory", "257MiB")
		h.requireFailure(t, exitDone, "give -kv-memory 128MiB", "agent", "-check", "-strict", "-kv", ephemeralKV, "-kv-memory", "129MiB")
		if code, _, log := h.invoke(t, "agent", "-check", "-strict", "-kv", ephemeralKV, "-kv-memory", "128MiB"); code != exitDone || strings.Contains(log, "WARN") {
			t.Errorf("the remedy fails: %s", log)
		}
		limit.Store(8 << 20) // for a store of 1 MiB
		a := h.startAgent(t, "a", "-kv", ephemeralKV)
		for i := range 21 {
			code, _, errs := h.invoke(t, "kv", "set", strconv.Itoa(i), strings.Repeat("x", 50_000), "-admin", a.address)
			if (code == exitDone) != (i < 20) {
				t.Fatalf("write %d ends with %d: %s", i, code, errs)
			}
		}
	})
}

// Under a limit of 128 MiB, the default is 32 MiB, or 36 MiB for a stored state that is larger.
func TestDefaultStoreLeavesRoomForCatchingUpUnlessItIsLarger(t *testing.T) {
	testenv.Slow(t)
	inBubble(t, func(t *testing.T, h host) {
		var limit, heap atomic.Int64
		h.MemoryLimit, h.SetHeapLimit = limit.Load, heap.Swap
		t.Setenv("GOMEMLIMIT", "")
		limit.Store(128 << 20)
		const valuesPerMiB = 16
		values := 0
		fill := func(a agentUnderTest, wantMiB int) {
			t.Helper()
			for ; ; values++ {
				code, _, errs := h.invoke(t, "kv", "set", strconv.Itoa(values), strings.Repeat("x", 65_300), "-admin", a.address)
				if code != exitDone && values != wantMiB*valuesPerMiB {
					t.Fatalf("write %d fails, want room for %d MiB: %s", values, wantMiB, errs)
				}
				if code != exitDone {
					return
				}
			}
		}
		dir := t.TempDir()
		for _, start := range []struct {
			flags   []string
			wantMiB int
		}{{nil, 32}, {nil, 32}, {[]string{"-kv-memory", "33MiB"}, 33}} {
			a := h.startAgent(t, "a", append(start.flags, "-kv", "-data-dir", dir)...)
			fill(a, start.wantMiB)
			h.mustRun(t, "leave", "-admin", a.address)
			a.requireEnd(t, exitDone)
		}
		withFile := h.startAgent(t, "a", "-kv", "-data-dir", dir)
		withFile.await(t, "raise that limit to 144MiB")
		empty := h.startAgent(t, "b", "-kv", ephemeralKV, "-join", withFile.bound)
		empty.await(t, "raise that limit to 144MiB")
		fill(empty, 36)
	})
}
