package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// keeper is a node with a loaded store, and its admin API.
type keeper struct {
	*testing.T
	node    *hearsay.Node
	store   *clusterstate.Store
	kv      *kvv1.KVState
	handler http.Handler
	client  *Client
}

func keep(t *testing.T, node *hearsay.Node, memory int, cfg Config) keeper {
	t.Helper()
	store, err := clusterstate.Open(node, clusterstate.Config{Memory: memory})
	must(t, err)
	must(t, store.WaitLoaded(testenv.Context(t)))
	cfg.ClusterState = store
	handler := Handler(node, cfg)
	return keeper{t, node, store, kvv1.NewKVState(store), handler, served(t, handler)}
}

// keepers returns a cluster whose members know of each other's stores.
func keepers(t *testing.T, cfg Config, ids ...string) (all []keeper) {
	for _, node := range cluster(t, ids...) {
		all = append(all, keep(t, node, 0, cfg))
	}
	<-time.After(2 * time.Second)
	return all
}

func (k keeper) write(wait int, writes ...KVWrite) error {
	return k.client.WriteKV(testenv.Context(k), wait, 0, writes...)
}

// requireList compares the entries with a prefix to texts like key=value and key+sum.
func (k keeper) requireList(prefix string, want ...string) {
	k.Helper()
	entries, err := k.client.ListKV(testenv.Context(k), prefix)
	must(k.T, err)
	var got []string
	for _, e := range entries {
		got = append(got, textOfChange(KVChange{Entry: e}))
	}
	if !slices.Equal(got, want) {
		k.Errorf("%s lists %q, want %q", k.node.ID(), got, want)
	}
}

func textOfChange(c KVChange) string {
	switch {
	case c.Complete:
		return "complete"
	case c.Removed:
		return c.Entry.Key + " removed"
	case c.Entry.Counter != nil:
		return fmt.Sprintf("%s%+d", c.Entry.Key, *c.Entry.Counter)
	}
	return fmt.Sprintf("%s=%s", c.Entry.Key, c.Entry.Value)
}

// watch returns a function that requires the next changes of a stream. "end" stands for ErrDisconnected.
func (k keeper) watch(prefix string) (expect func(want ...string)) {
	next, stop := iter.Pull2(k.client.KVChanges(testenv.Context(k), prefix))
	k.Cleanup(stop)
	return func(want ...string) {
		k.Helper()
		for _, text := range want {
			if c, err, _ := next(); text == "end" != errors.Is(err, ErrDisconnected) || text != "end" && textOfChange(c) != text {
				k.Fatalf("the stream has %q and %v, want %q", textOfChange(c), err, text)
			}
		}
	}
}

func TestKVKeepsAnyBytesOnAllMembers(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		all := keepers(t, Config{}, "a", "b")
		for i, value := range []string{"", "text", "\x00\x1b\n<&>", "\xff\x9b", "\ufffd", `\ufffd`, "\xed\xa0\x80", "\U0001f600"} {
			key := fmt.Sprint(i, " a+b;%&=\n\ufffd")
			must(t, all[0].write(clusterstate.All, KVSet(key, []byte(value), 0)))
			if e, err := all[1].client.GetKV(t.Context(), key); err != nil || !reflect.DeepEqual(e, KVEntry{Key: key, Value: []byte(value)}) {
				t.Errorf("%q has become %+v, %v", value, e, err)
			}
		}
		if err := all[0].write(0, KVSet("\xff", nil, 0)); !isCode(err, CodeBadRequest) {
			t.Errorf("a key that is no text: %v", err)
		}
	})
}

func TestKVListsKeysInOrderUntilTheyExpire(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{}, "a")[0]
		must(t, k.write(0, KVAdd("b/5", 0), KVSet("b/2", []byte("x"), time.Minute), KVAdd("b/1", -3), KVSet("b/4", nil, 0), KVAdd("b/3", 1),
			KVAdd("b/3", 1), KVSet("a", nil, 0), KVAdd("b", 1), KVSet("c", nil, 0), KVAdd("d", 1)))
		k.requireList("b/", "b/1-3", "b/2=x", "b/3+2", "b/4=", "b/5+0")
		if e, err := k.client.GetKV(t.Context(), "b/2"); err != nil || time.Until(e.ExpiresAt) != time.Minute {
			t.Error(e, err)
		}
		must(t, k.write(0, KVRemove("b/1"), KVRemove("b/4"), KVRemove("never")))
		<-time.After(time.Minute + time.Millisecond)
		k.requireList("", "a=", "b+1", "b/3+2", "b/5+0", "c=", "d+1")
		for _, key := range []string{"b/1", "b/2", "b/4"} {
			if _, err := k.client.GetKV(t.Context(), key); !isCode(err, CodeUnknownKey) {
				t.Errorf("%s: %v", key, err)
			}
		}
		// Any member can write a time that JSON cannot represent.
		must(t, k.kv.Values.Set("far", &kvv1.Value{ExpiresAt: &wire.Timestamp{Seconds: 1 << 40}}))
		k.requireList("far", "far=")
	})
}

// allocatedBy returns the bytes that a function allocates. It takes the least of some runs, because others allocate too.
func allocatedBy(f func()) uint64 {
	least := uint64(math.MaxUint64)
	for range 5 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}

func TestKVReadsByPrefixCostWhatTheyReturn(t *testing.T) {
	testenv.Slow(t)
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{}, "a")[0]
		must(t, k.write(0, KVSet("b/value", nil, 0), KVAdd("b/counter", 1)))
		read := func() {
			k.requireList("b/", "b/counter+1", "b/value=")
			for change, err := range k.client.KVChanges(t.Context(), "b/") {
				must(t, err)
				if change.Complete {
					break
				}
			}
		}
		alone := allocatedBy(read)
		must(t, k.kv.Update(func(tx *kvv1.KVState) error {
			for i := range 5000 {
				must(t, tx.Values.Set(fmt.Sprint("a/", i), &kvv1.Value{}))
				must(t, tx.Counters.Add(fmt.Sprint("c/", i), 1))
			}
			return nil
		}))
		synctest.Wait()
		if among := allocatedBy(read); among > 2*alone {
			t.Errorf("two keys take %d bytes among 10,000 others, and %d alone", among, alone)
		}
	})
}

func TestKVKeyIsAValueOrACounter(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{}, "a")[0]
		must(t, k.write(0, KVSet("v", []byte("1"), 0), KVAdd("c", 0)))
		for _, writes := range [][]KVWrite{{KVAdd("v", 1)}, {KVSet("c", nil, 0)}, {KVAdd("n", 1), KVSet("n", nil, 0)}} {
			if err := k.write(0, append([]KVWrite{KVSet("other", nil, 0)}, writes...)...); !isCode(err, CodeRefused) {
				t.Error(err)
			}
		}
		k.requireList("", "c+0", "v=1")
		must(t, k.write(0, KVRemove("v"), KVAdd("v", 2), KVRemove("c"), KVSet("c", []byte("x"), time.Second)))
		must(t, k.kv.Counters.Add("c", 7)) // as another member can at the same time
		k.requireList("", "c=x", "v+2")
		expect := k.watch("c")
		expect("c=x", "complete", "c+7")
		must(t, k.kv.Values.Set("c", new(kvv1.Value)))
		expect("c=")
		must(t, k.write(0, KVRemove("c")))
		k.requireList("", "v+2")
	})
}

func TestKVRefusesInvalidRequests(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{}, "a")[0]
		bodies := []string{`{}`, `{"writes":[]}`, `{"writes":{}}`, `{"wait":-1}`, `{"wait":"2"}`, `{"wait":1.5}`, `{"wait":1,"timeout":"-1s"}`,
			`{"writes":[{"remove":"a"}],"writes":[{"remove":"b"}]}`}
		for _, write := range []string{`null`, `{}`, `{"set":"k"}`, `{"set":"","value":""}`, `{"set":"k","value":"","base64":""}`, `{"set":"k","base64":"?"}`,
			`{"set":"k","value":1}`, `{"set":"k","value":"","for":"0s"}`, `{"set":"k","value":"","ttl":"1s"}`, `{"set":"k","value":"","amount":1}`,
			`{"set":"k","remove":"k","value":""}`, `{"remove":"k","value":""}`, `{"add":"k"}`, `{"add":"k","amount":1.5}`, `{"add":"k","amount":1,"for":"1s"}`,
			`{"add":"k","amount":9223372036854775808}`, "{\"remove\":\"\xff\"}", "{\"set\":\"k\",\"value\":\"\xe4\"}", `{"set":"k","value":"\\ufffd\ud800"}`} {
			bodies = append(bodies, `{"writes":[{"add":"first","amount":1},`+write+`]}`)
		}
		for _, body := range bodies {
			if code := codeOf(t, sendBody(t, k.handler, "/v1/kv", body)); code != CodeBadRequest {
				t.Errorf("%s: %q", body, code)
			}
		}
		for _, query := range []string{"key=", "key=a&prefix=a", "key=100%", "key=a;b"} {
			if code := codeOf(t, request(t, k.handler, http.MethodGet, "/v1/kv?"+query, "", "")); code != CodeBadRequest {
				t.Errorf("%s: %q", query, code)
			}
		}
		k.requireList("")
		if code := codeOf(t, sendBody(t, k.handler, "/v1/kv", `{"writes":[{"set":"\uFFFD","value":"\ud83d\ude00"}]}`)); code != "" {
			t.Error(code)
		}
	})
}

func TestKVAdmitsTheLargestUpdateAndNoMore(t *testing.T) {
	testenv.Slow(t)
	testenv.Virtual(t, func(t *testing.T) {
		k := keep(t, start(t, hearsay.Config{NodeID: "a"}), 1100<<10, Config{})
		var writes []KVWrite
		for i := range 16 {
			writes = append(writes, KVSet(fmt.Sprint(i), make([]byte, 65_500), 0)) // JSON has six bytes for each
		}
		for name, tooLarge := range map[string][]KVWrite{
			"key":    {KVAdd("first", 1), KVAdd(strings.Repeat("k", 257), 1)},
			"value":  {KVAdd("first", 1), KVSet("k", make([]byte, 64<<10), 0)},
			"update": largeTexts(17),
			"writes": slices.Repeat([]KVWrite{KVRemove("k")}, maxKVWrites+1),
		} {
			if err := k.write(0, tooLarge...); !isCode(err, CodeTooLarge) {
				t.Errorf("%s: %v", name, err)
			}
		}
		k.requireList("")
		must(t, k.write(0, writes...))
		if err := k.write(0, largeTexts(2)...); !isCode(err, CodeFull) || !errors.Is(err, clusterstate.ErrFull) {
			t.Error(err)
		}
		must(t, k.write(0, KVRemove("0")))
	})
}

func largeTexts(n int) (writes []KVWrite) {
	for i := range n {
		writes = append(writes, KVSet(fmt.Sprint("t", i), bytes.Repeat([]byte("x"), 65_500), 0))
	}
	return writes
}

// requireEverywhere fails unless all requests for cluster state have an error with a code.
func requireEverywhere(t *testing.T, client *Client, want Code) {
	t.Helper()
	_, getErr := client.GetKV(t.Context(), "k")
	_, listErr := client.ListKV(t.Context(), "")
	errs := []error{getErr, listErr, client.WriteKV(t.Context(), 0, 0, KVRemove("k")), client.WriteKV(t.Context(), 1, 0)}
	for _, err := range client.KVChanges(testenv.Context(t), "") {
		errs = append(errs, err)
	}
	for _, err := range client.ExportKV(t.Context()) {
		errs = append(errs, err)
	}
	if len(errs) != 6 || slices.ContainsFunc(errs, func(err error) bool { return !isCode(err, want) }) {
		t.Errorf("%q, want %s six times", errs, want)
	}
}

func TestKVClaimsNothingWithoutTheLoadedState(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: "a", Cluster: "test", Seed: testnode.Seed(t),
			Seeds: []string{testnode.Socket(t).LocalAddr().String()}, Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true}})
		must(t, err)
		defer node.Close()
		requireEverywhere(t, clientOf(t, node), CodeNoKV)
		store, err := clusterstate.Open(node, clusterstate.Config{})
		must(t, err)
		client := served(t, Handler(node, Config{ClusterState: store}))
		requireEverywhere(t, client, CodeNotLoaded)
		must(t, node.Close())
		requireEverywhere(t, client, CodeEnded)
	})
}

func TestKVFailedWaitSaysThatTheWriteHasHappened(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var log bytes.Buffer
		all := keepers(t, Config{MaxStreams: 1, Logger: slog.New(slog.NewTextHandler(&log, nil))}, "a", "b")
		k := all[0]
		must(t, k.write(2, KVSet("secret", []byte("secret"), 0), KVRemove("secret")))
		if err := k.write(3, KVAdd("n", 1)); !isCode(err, CodeTooFew) || !strings.Contains(err.Error(), "is not undone") {
			t.Error(err)
		}
		must(t, k.write(2)) // waits again
		all[1].requireList("", "n+1")
		must(t, all[1].node.Close())
		err := k.client.WriteKV(t.Context(), 2, 100*time.Millisecond, KVAdd("n", 1))
		if !isCode(err, CodeUnconfirmed) || !regexp.MustCompile(`is not undone.*\bb\b`).MatchString(err.Error()) {
			t.Error(err)
		}

		// A stream and a command take the only places for long requests.
		k.watch("")("n+2", "complete")
		release, err := k.handler.(*handler).acquireCommand(t.Context())
		must(t, err)
		defer release()
		if err := k.write(1, KVAdd("n", 1)); !isCode(err, CodeBusy) {
			t.Error(err)
		}
		if code := codeOf(t, request(t, k.handler, http.MethodGet, "/v1/kv/export", "", "")); code != CodeBusy {
			t.Error(code)
		}
		if err := k.write(0, KVAdd("n", 10)); !isCode(err, CodeUnconfirmed) { // it needs no place, but b has stopped
			t.Error(err)
		}
		k.requireList("", "n+12")
		if synctest.Wait(); strings.Contains(log.String(), "secret") || strings.Count(log.String(), "\n") != 4 {
			t.Errorf("want the four failures:\n%s", &log)
		}
	})
}

func TestKVStreamHasThePresentKeysAndTheirChanges(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		all := keepers(t, Config{}, "a", "b")
		all[1].watch("")("complete")
		must(t, all[0].write(2, KVSet("p/v", []byte("1"), 5*time.Second), KVAdd("p/c", 1), KVSet("other", nil, 0)))
		expect := all[1].watch("p/")
		expect("p/v=1", "p/c+1", "complete")
		must(t, all[0].write(0, KVAdd("other counter", 1), KVAdd("p/c", -1)))
		expect("p/c+0", "p/v removed")
		must(t, all[0].write(0, KVRemove("p/c")))
		expect("p/c removed")
		must(t, all[1].client.Leave(t.Context(), 0))
		expect("end")
	})
}

// Values and counters reach the stream separately, and a key can change between the two.
func TestKVStreamLeadsToTheList(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		k, random := keepers(t, Config{}, "a")[0], rand.New(rand.NewPCG(testenv.Seed(1), 0))
		ctx, cancel := context.WithCancel(t.Context())
		copied := make(chan map[string]string)
		go func() {
			entries := make(map[string]string)
			for c := range k.client.KVChanges(ctx, "") {
				if entries[c.Entry.Key] = textOfChange(c); c.Removed || c.Complete {
					delete(entries, c.Entry.Key)
				}
			}
			copied <- entries
		}()
		for range 1000 {
			switch key := fmt.Sprint(random.IntN(20)); random.IntN(9) {
			case 0, 1:
				must(t, k.kv.Values.Set(key, &kvv1.Value{Data: []byte{'a' + byte(random.IntN(2))}}))
			case 2, 3:
				must(t, k.kv.Counters.Add(key, int64(random.IntN(3)-1)))
			case 4, 5, 6:
				must(t, k.kv.Values.Remove(key))
			case 7:
				must(t, k.kv.Counters.Remove(key))
			default:
				synctest.Wait()
			}
		}
		synctest.Wait()
		cancel()
		entries := <-copied
		var want []string
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			want = append(want, entries[key])
		}
		k.requireList("", want...)
	})
}

func TestKVStreamDisconnectsAReaderThatAcceptsNothing(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{MaxStreams: 1}, "a")[0]
		k.client = piped(t, k.handler)
		k.watch("")("complete")
		must(t, k.write(0, largeTexts(2)...))
		<-time.After(2 * DefaultRequestTimeout)
		k.watch("none")("complete")
	})
}

func TestKVExportHasOtherTypesAsTheyAre(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{}, "a")[0]
		must(t, k.write(0, KVAdd("c", 1), KVSet("v", []byte("x"), 0)))
		for name, number := range map[string]uint32{"test.Other": 1, "hearsay.kv.v1.KV": 3} { // the second is a field of a later version
			field := clusterstate.NewMap[string](clusterstate.Bind(k.store, name), clusterstate.Field[string]{Name: "m", Number: number})
			must(t, errors.Join(field.Set("2", name), field.Set("1", name)))
		}
		var lines []string
		for line, err := range k.client.ExportKV(t.Context()) {
			must(t, err)
			var e clusterstate.RawEntry
			if must(t, json.Unmarshal(line, &e)); e.Type == state.TypeID(string(e.Value)) && e.Writer != 0 && e.Written == time.Now().UnixMilli() {
				line = e.Key
			}
			lines = append(lines, string(line))
		}
		want := []string{`{"hearsay_export":1}`, `{"key":"v","value":"x"}`, `{"key":"c","counter":1}`, "1", "2", "1", "2", `{"total_entries":6}`}
		if !slices.Equal(lines, want) {
			t.Errorf("%q, want %q", lines, want)
		}
	})
}

func TestLeaveHandsOverTheClusterState(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		all := keepers(t, Config{}, "a", "b")
		must(t, errors.Join(all[0].write(0, KVAdd("n", 1)), all[1].write(0, KVAdd("n", 2)), all[0].client.Leave(t.Context(), 0)))
		all[1].requireList("", "n+3")
		if parts := slices.Collect(all[1].store.Export()); len(parts) != 1 {
			t.Errorf("the counter has the parts %v", parts)
		}
	})
}

// A leave closes the store first, and the node some time later.
func TestKVOfAStoppingNodeIsUnavailable(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{}, "a", "b")[0]
		must(t, k.store.Close(t.Context()))
		if answer := sendBody(t, k.handler, "/v1/kv", `{"writes":[{"add":"n","amount":1}]}`); answer.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("got %d: %s", answer.StatusCode, bodyOf(t, answer))
		}
		if err := k.write(0, KVAdd("n", 1)); !isCode(err, CodeStopping) || !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("while the node runs: %v", err)
		}
		must(t, k.node.Close())
		if err := k.write(0, KVAdd("n", 1)); !isCode(err, CodeEnded) {
			t.Errorf("after its end: %v", err)
		}
	})
}

func TestKVRequestOfTheManualHasItsAnswers(t *testing.T) {
	page, err := os.ReadFile("../docs/agent/key-value.md")
	must(t, err)
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{}, "a")[0]
		body := regexp.MustCompile(`--json '([^']*)' \S+/v1/kv\n`).FindSubmatch(page)[1]
		times := regexp.MustCompile(`\s|\d{4}-[^"]+`)
		for _, answer := range []*http.Response{sendBody(t, k.handler, "/v1/kv", string(body)),
			request(t, k.handler, http.MethodGet, "/v1/kv?key=signups", "", ""), request(t, k.handler, http.MethodGet, "/v1/kv", "", "")} {
			if text := bodyOf(t, answer); !bytes.Contains(times.ReplaceAll(page, nil), fmt.Appendf(nil, "```json%s```", times.ReplaceAll(text, nil))) {
				t.Errorf("key-value.md does not show %s", text)
			}
		}
	})
}

func TestKVWritesWithoutAFileAreConfirmedByAnotherMember(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		all := keepers(t, Config{}, "a", "b")
		requireCode := func(want Code) {
			t.Helper()
			for _, write := range []string{`{"set":"k","value":"v"}`, `{"remove":"k"}`, `{"add":"n","amount":1}`} {
				if got := codeOf(t, sendBody(t, all[0].handler, "/v1/kv", `{"writes":[`+write+`]}`)); got != want {
					t.Errorf("%s: got %q, want %q", write, got, want)
				}
			}
		}
		requireCode("")
		all[1].requireList("", "n+1")
		must(t, all[1].node.Close())
		requireCode(CodeUnconfirmed)
	})
}
