package logfile_test

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The tests of this package use the file as a program does: through package clusterstate, on a real node.

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func startNode(t *testing.T) *hearsay.Node {
	t.Helper()
	node, err := hearsay.Start(t.Context(), hearsay.Config{
		NodeID: "n1", Cluster: "demo", Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
	})
	must(t, err)
	t.Cleanup(func() { _ = node.Close() })
	return node
}

func openStore(t *testing.T, node *hearsay.Node, name string) *clusterstate.Store {
	t.Helper()
	store, err := clusterstate.Open(node, clusterstate.Config{File: name})
	must(t, err)
	return store
}

// kinds has a field for each way in which keys and values are encoded.
type kinds struct {
	flags    *clusterstate.Map[string, bool]
	names    *clusterstate.Map[int64, string]
	ratio    *clusterstate.Value[float64]
	offset   *clusterstate.Value[int32]
	bans     *clusterstate.Map[string, *wire.Timestamp]
	requests *clusterstate.Counters[uint32]
}

func kindsOf(store *clusterstate.Store) kinds {
	b := clusterstate.Bind(store, "test.Kinds")
	return kinds{
		clusterstate.NewMap[string](b, clusterstate.Field[bool]{Name: "flags", Number: 1}),
		clusterstate.NewMap[int64](b, clusterstate.Field[string]{Name: "names", Number: 2}),
		clusterstate.NewValue(b, clusterstate.Field[float64]{Name: "ratio", Number: 3}),
		clusterstate.NewValue(b, clusterstate.Field[int32]{Name: "offset", Number: 4}),
		clusterstate.NewMap[string](b, clusterstate.Field[*wire.Timestamp]{
			Name: "bans", Number: 5, Expires: func(until *wire.Timestamp) *wire.Timestamp { return until },
		}),
		clusterstate.NewCounters[uint32](b, clusterstate.Field[int64]{Name: "requests", Number: 6}),
	}
}

func (k kinds) String() string {
	ratio, _ := k.ratio.Get()
	offset, _ := k.offset.Get()
	bans := map[string]int64{}
	for key, until := range k.bans.All() {
		bans[key] = until.Seconds
	}
	return fmt.Sprint(maps.Collect(k.flags.All()), maps.Collect(k.names.All()), ratio, offset, bans, maps.Collect(k.requests.All()))
}

// writeKinds writes as two processes, of which the second ends entries of the first.
func writeKinds(t *testing.T, node *hearsay.Node, name string) {
	store := openStore(t, node, name)
	must(t, store.WaitLoaded(t.Context()))
	k := kindsOf(store)
	must(t, errors.Join(k.flags.Set("on", false), k.flags.Set("off", false), k.flags.Set("removed", true), k.names.Set(-7, "größe"),
		k.ratio.Set(0.25), k.requests.Add(404, 5), store.Close(t.Context())))

	store = openStore(t, node, name)
	must(t, store.WaitLoaded(t.Context()))
	k = kindsOf(store)
	must(t, errors.Join(k.flags.Set("on", true), k.flags.Remove("removed"), k.offset.Set(-300), k.requests.Add(404, -2),
		k.bans.Set("short", wire.NewTimestamp(time.Now().Add(time.Second))), k.bans.Set("long", &wire.Timestamp{Seconds: 4e9}),
		store.Close(t.Context())))
}

func TestGoldenStore(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		const golden = "testdata/store1.db"
		node, name := startNode(t), filepath.Join(t.TempDir(), "state.db")
		if _, err := os.Stat(golden); err != nil && flag.Lookup("update").Value.String() == "true" {
			writeKinds(t, node, golden) // only once: each later version must read it
		}
		content, err := os.ReadFile(golden)
		must(t, err)
		must(t, os.WriteFile(name, content, 0o600))
		time.Sleep(2 * time.Second) // each test in virtual time begins at the same instant
		store := openStore(t, node, name)
		const want = "map[off:false on:true] map[-7:größe] 0.25 -300 map[long:4000000000] map[404:3]"
		if got := kindsOf(store).String(); got != want {
			t.Errorf("the store has\n%s, want\n%s", got, want)
		}
		must(t, store.Close(t.Context()))
	})
}

// series is a state that depends only on the number of its last update. Update n writes each key that divides n.
type series struct{ binding *clusterstate.Binding }

// The keys together are larger than a page, and a few updates cause a compaction.
const (
	seriesKeys  = 5
	seriesBytes = 48 << 10
)

func seriesOf(store *clusterstate.Store) series {
	return series{clusterstate.Bind(store, "test.Series")}
}

func (s series) last() *clusterstate.Value[int64] {
	return clusterstate.NewValue(s.binding, clusterstate.Field[int64]{Name: "last", Number: 1})
}

func (s series) values() *clusterstate.Map[int64, []byte] {
	return clusterstate.NewMap[int64](s.binding, clusterstate.Field[[]byte]{Name: "values", Number: 2})
}

func valueOf(update int64) []byte {
	if update == 0 {
		return nil
	}
	return bytes.Repeat(fmt.Appendf(nil, "%16d", update), seriesBytes/16)
}

// advance writes the next update, and returns its number.
func (s series) advance(t *testing.T) (n int64) {
	t.Helper()
	must(t, s.binding.Update(func(b *clusterstate.Binding) error {
		tx := series{b}
		n, _ = tx.last().Get()
		n++
		err := tx.last().Set(n)
		for key := int64(1); key <= seriesKeys; key++ {
			if n%key == 0 {
				err = errors.Join(err, tx.values().Set(key, valueOf(n)))
			}
		}
		return err
	}))
	return n
}

// readSeries checks that a file has exactly the state after some update, and returns its number.
func readSeries(t *testing.T, node *hearsay.Node, name string) int64 {
	t.Helper()
	store := openStore(t, node, name)
	s := seriesOf(store)
	n, _ := s.last().Get()
	for key := int64(1); key <= seriesKeys; key++ {
		if got, _ := s.values().Get(key); !bytes.Equal(got, valueOf(n-n%key)) {
			t.Fatalf("after update %d, key %d has %d bytes that begin with %.16q", n, key, len(got), got)
		}
	}
	must(t, store.Close(testenv.Context(t)))
	return n
}

// childVariable has the name of a file in a process that a test has started.
const childVariable = "LOGFILE_TEST_CHILD"

// child returns the command that runs the present test in another process.
func child(t *testing.T, name string) *exec.Cmd {
	command := exec.CommandContext(testenv.Context(t), os.Args[0], "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), childVariable+"="+name)
	return command
}

// writeUntilKilled prints 0 before it opens the file, and then the number of each update that Wait has confirmed.
func writeUntilKilled(t *testing.T, name string) {
	node := startNode(t)
	fmt.Println(0)
	store := openStore(t, node, name)
	must(t, store.WaitLoaded(t.Context()))
	for s := seriesOf(store); ; {
		n := s.advance(t)
		must(t, store.Wait(t.Context(), 1))
		fmt.Println(n)
	}
}

// killWriter starts a writer, and kills it when it has confirmed some updates and aim has returned. It returns the last
// confirmed one.
func killWriter(t *testing.T, name string, updates int, aim func()) (confirmed int64) {
	t.Helper()
	writer := process.StartPipedIn(t, "the writer", child(t, name))
	defer writer.Kill()
	lines, count := bufio.NewScanner(writer.Output), 0
	for ; lines.Scan(); count++ {
		var err error
		if confirmed, err = strconv.ParseInt(lines.Text(), 10, 64); err != nil {
			rest, _ := io.ReadAll(writer.Output)
			t.Fatalf("the writer fails: %s\n%s", lines.Text(), rest)
		}
		if count == updates {
			aim()
			writer.Send(t, os.Kill)
		}
	}
	if count <= updates {
		t.Fatal("the writer has ended by itself")
	}
	return confirmed
}

func TestKilledProcessLosesNoConfirmedWrite(t *testing.T) {
	testenv.Long(t)
	if name := os.Getenv(childVariable); name != "" {
		writeUntilKilled(t, name)
	}
	node, folder := startNode(t), t.TempDir()
	name, random := filepath.Join(folder, "state.db"), rand.New(rand.NewPCG(testenv.Seed(1), 0))
	// Open also creates this file for a moment, but writes nothing to it.
	isCompacting := func() bool {
		info, err := os.Stat(filepath.Join(folder, ".state.db.compacting"))
		return err == nil && info.Size() > 0
	}
	killWriter(t, name, 1, func() {
		if _, err := clusterstate.Open(node, clusterstate.Config{File: name}); !errors.Is(err, clusterstate.ErrInUse) {
			t.Errorf("while another process writes, Open returns %v", err)
		}
	})

	var kills, inCompaction, unconfirmed int
	for last, hung := int64(0), testenv.Context(t); kills < 200 || inCompaction < 20; kills++ {
		must(t, hung.Err())
		confirmed := killWriter(t, name, random.IntN(4), func() {
			for kills%3 == 0 && !isCompacting() && hung.Err() == nil {
			}
			for range random.IntN(1 << random.IntN(12)) { // each takes about a microsecond
				isCompacting()
			}
		})
		if isCompacting() {
			inCompaction++
		}
		got := readSeries(t, node, name)
		if got < max(confirmed, last) {
			t.Fatalf("after kill %d, the file has update %d; %d was confirmed, and it had %d before", kills, got, confirmed, last)
		}
		if got > max(confirmed, last) {
			unconfirmed++
		}
		files, err := os.ReadDir(folder)
		files = slices.DeleteFunc(files, func(f os.DirEntry) bool { return f.Name() == ".state.db.reserve" }) // it is meant to stay
		if len(files) != 1 || err != nil {
			t.Fatalf("after Open, the folder has %v; error %v", files, err)
		}
		last = got
	}
	t.Logf("%d kills: %d in a compaction, %d between a write and its confirmation", kills, inCompaction, unconfirmed)
}
