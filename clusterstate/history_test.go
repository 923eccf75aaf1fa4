package clusterstate

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport"
)

// site has the settings that a real node would have.
type site struct{ keys, seeds []string }

// runtimeOf returns the runtime of a simulated node that claims to have these settings.
func (s *site) runtimeOf(n *sim.Node) *nodeapi.Runtime {
	runtime := *nodeapi.Of(n)
	runtime.Seeds = s.seeds
	runtime.Keys = func() (keys []transport.Key) {
		for _, name := range s.keys {
			keys = append(keys, transport.Key{Fingerprint: name})
		}
		return keys
	}
	return &runtime
}

var (
	production = site{[]string{"production"}, []string{"a", "b"}}
	staging    = site{[]string{"staging"}, production.seeds}
)

// newSite starts three members, the first ones with files.
func newSite(t *testing.T, seed uint64, at site, files ...[]byte) *rig {
	t.Helper()
	r := newRig(t, sim.Options{Nodes: 3, SeedNodes: 1, Seed: seed}, withFiles)
	r.site = at
	r.restartAll(append(files, nil, nil, nil)[:3]...)
	r.rest()
	return r
}

// rest waits until all stores and files are equal.
func (r *rig) rest() {
	r.t.Helper()
	r.untilEqual(5 * time.Minute)
	r.must(r.Run(3 * time.Second))
}

func (r *rig) file(i int) []byte { return r.disks[r.node(i)].Bytes }

func (r *rig) restartWith(i int, file []byte) {
	r.node(i).Crash()
	r.disks[r.node(i)] = &logfile.Memory{Bytes: file}
	r.node(i).Start()
}

// restartAll stops all members, and starts one for each file.
func (r *rig) restartAll(files ...[]byte) {
	for _, n := range r.Nodes() {
		n.Crash()
	}
	for i, file := range files {
		r.restartWith(i, file)
	}
}

// expectKeys checks which of the first ten keys a member has.
func (r *rig) expectKeys(i int, want ...int) {
	r.t.Helper()
	got := slices.DeleteFunc([]int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, func(key int) bool { return !hasKey(r.store(i), key) })
	if !slices.Equal(got, want) {
		r.t.Errorf("node %d has the keys %v, want %v", i, got, want)
	}
}

func (r *rig) expectAside(i int, file []byte, kind asideKind) {
	r.t.Helper()
	aside := r.disks[r.node(i)].Aside
	if finding := r.finding(i, "clusterstate-set-aside"); len(aside) != 1 || !bytes.Equal(aside[0], file) || !strings.Contains(finding, string(kind)) {
		r.t.Errorf("node %d has set %d files aside, with the finding %q; want its file unchanged, as %s", i, len(aside), finding, kind)
	}
	if readDisk(r.t, r.file(i)).Fingerprint() != r.store(i).ledger.Fingerprint() {
		r.t.Errorf("the new file of node %d lacks the state", i)
	}
}

func removeOp(key int) ledger.Op {
	return ledger.Op{Kind: ledger.Remove, Field: plainField, Key: setOp(key, 0).Key}
}

// fileOf returns a file with a state. The identity can be nil.
func fileOf(t *testing.T, l *ledger.Ledger, at *clusterIdentity) []byte {
	var disk logfile.Memory
	log, err := disk.Open(logfile.Header{Kind: logfile.ClusterState, Cluster: "sim"}, nil)
	if err := errors.Join(err, log.Append(withMetadata(l.Everything().Pages(), &clusterstatev1.Page{Home: at}))); err != nil {
		t.Fatal(err)
	}
	return disk.Bytes
}

// withStaging runs a test with a cluster that has the keys 0 and 1, and with files of others that have removed 0 and written 9.
func withStaging(t *testing.T, test func(r *rig, foreign []byte)) {
	for name, c := range map[string]struct {
		at    site
		files func(r *rig) [][]byte
	}{
		"unrelated":         {staging, func(*rig) [][]byte { return nil }},
		"fork":              {staging, func(r *rig) [][]byte { return [][]byte{r.file(0)} }},
		"fork on each host": {staging, func(r *rig) [][]byte { return [][]byte{r.file(0), r.file(1), r.file(2)} }},
		"fork, same key":    {site{production.keys, []string{"c"}}, func(r *rig) [][]byte { return [][]byte{r.file(0)} }},
		"fork, no identity": {staging, func(r *rig) [][]byte { return [][]byte{fileOf(r.t, r.store(0).ledger, nil)} }},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
				r := newSite(t, 2*seed, production)
				r.fill(0, 2, 1)
				r.rest()
				other := newSite(t, 2*seed+1, c.at, c.files(r)...)
				other.write(1, removeOp(0), setOp(9, 1))
				other.rest()
				test(r, other.file(2))
			})
		})
	}
}

func TestFileOfAnotherHistoryIsSetAside(t *testing.T) {
	testenv.Slow(t)
	withStaging(t, func(r *rig, foreign []byte) {
		r.restartWith(2, foreign)
		r.rest()
		r.expectKeys(2, 0, 1)
		r.expectAside(2, foreign, asideForeign)

		r.restartAll(foreign, foreign, r.file(2)) // also against a majority, when nobody is loaded
		r.rest()
		r.expectKeys(0, 0, 1)
	})
}

func TestFileOfAnotherHistoryThatStartsFirstStaysApart(t *testing.T) {
	testenv.Slow(t)
	withStaging(t, func(r *rig, foreign []byte) {
		r.restartAll(foreign, nil)
		r.rest()
		r.node(2).Start()
		r.must(r.Until(r.store(2).IsLoaded, time.Minute))
		r.write(2, setOp(2, 1))
		for _, n := range r.Nodes() {
			n.ShiftClock(oneYear)
		}
		r.must(r.Run((stableSeconds + 60) * time.Second))
		r.node(1).Restart()
		r.must(r.Run(time.Minute))
		if r.expectKeys(2, 0, 1, 2); hasKey(r.store(0), 2) || !strings.Contains(r.finding(2, "clusterstate-foreign"), "of n0, n1 comes") {
			r.t.Fatalf("the states have mixed, or the finding is %q", r.finding(2, "clusterstate-foreign"))
		}
		for range 3 {
			r.restartWith(1, nil)
			r.must(r.Until(r.store(1).IsLoaded, time.Minute))
			r.expectKeys(1, 0, 1, 2) // a new member takes the state that has not moved
		}
		r.node(1).Crash() // the remedy
		r.restartWith(0, nil)
		r.restartWith(1, nil)
		r.rest()
		if r.expectKeys(0, 0, 1, 2); r.finding(2, "clusterstate-foreign") != "" {
			r.t.Error("the finding stays")
		}
	})
}

func TestForkRefusesItsOriginalThatHasGoneOn(t *testing.T) {
	r := newSite(t, testenv.Seed(1), production)
	r.fill(0, 2, 1)
	r.rest()
	fork := newSite(t, testenv.Seed(2), staging, r.file(0))
	r.must(r.Run(time.Minute))
	r.write(0, removeOp(0))
	r.rest()
	fork.restartWith(2, r.file(2))
	fork.rest()
	fork.expectKeys(2, 0, 1)
	fork.expectAside(2, r.file(2), asideForeign)
}

func TestCopyRefusesItsOriginalThatChangedBeforeTheCopyStarted(t *testing.T) {
	r := newSite(t, testenv.Seed(1), staging)
	r.fill(0, 2, 1)
	r.rest()
	copied := r.file(1)
	r.write(0, removeOp(0))
	r.rest()
	changed := r.file(2)
	r.site = production
	r.restartAll(copied, nil)
	r.rest()
	r.restartWith(2, changed)
	r.rest()
	r.expectKeys(2, 0, 1)
	r.expectAside(2, changed, asideForeign)
}

func TestNewSeedThatWritesFirstDisplacesOnlyFilesWithAnotherKey(t *testing.T) {
	for key, want := range map[string][]int{"production": {0, 1}, "other": {1}} {
		r := newSite(t, testenv.Seed(1), production)
		r.write(0, setOp(0, 1))
		r.rest()
		r.site = site{[]string{key}, []string{"new"}}
		r.restartAll(nil)
		r.rest()
		r.write(0, setOp(1, 1))
		r.node(1).Start()
		r.node(2).Start()
		r.rest()
		r.expectKeys(0, want...)
	}
}

// Each member has a write that only its file has.
func TestClusterThatMovesKeepsAllWrites(t *testing.T) {
	testenv.Slow(t)
	for name, move := range map[string]func(r *rig){
		"at once": func(r *rig) { r.site = staging; r.restartAll(r.file(0), r.file(1), r.file(2)) },
		"one after the other": func(r *rig) {
			r.restartAll()
			r.site = staging
			for _, n := range r.Nodes() {
				n.Start()
				r.rest()
			}
		},
		"from files without an identity": func(r *rig) {
			r.restartAll(fileOf(r.t, r.store(0).ledger, nil), fileOf(r.t, r.store(1).ledger, nil), fileOf(r.t, r.store(2).ledger, nil))
		},
		"while it runs": func(r *rig) { r.site = staging },
		"by a rotation that one misses": func(r *rig) {
			r.node(2).Crash()
			for _, r.site.keys = range [][]string{{"production", "next"}, {"next"}} {
				r.must(r.Run(3 * time.Second))
			}
			r.node(2).Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
				r := newSite(t, seed, production)
				r.write(0, setOp(3, 1))
				r.rest()
				for i, n := range r.Nodes() {
					n.CutOff(2 * time.Second)
					r.write(i, setOp(i, 1))
				}
				r.must(r.Run(1500 * time.Millisecond))
				move(r)
				r.rest()
				r.expectKeys(0, 0, 1, 2, 3)
			})
		})
	}
}

func TestPartsThatStartedApartMergeAfterRestarts(t *testing.T) {
	r := newSite(t, testenv.Seed(1), production)
	part := newSite(t, testenv.Seed(2), site{production.keys, []string{"b", "c"}})
	r.write(0, setOp(0, 1))
	part.write(0, setOp(1, 1))
	part.rest()
	r.restartWith(2, part.file(2))
	r.rest()
	r.expectKeys(0, 0, 1)
}

func TestImportLeavesOutAnExportedFork(t *testing.T) {
	r := newSite(t, testenv.Seed(1), production)
	const export = `{"type":0,"field":1,"key_base64":"","base64":"EAE=","writer":"1","written_ms":1}` + "\n" + `{"key":"k","value":"v"}`
	plan, err := r.store(0).planImport(t.Context(), strings.NewReader(export), ImportOptions{})
	if r.must(err); len(plan.keys) != 1 || plan.keys[0].key != "k" {
		t.Errorf("the import has the keys %v", plan.keys)
	}
}

func TestGuardEndsAfterAWeek(t *testing.T) {
	r := newSite(t, testenv.Seed(1), staging)
	r.write(0, setOp(0, 1))
	r.rest()
	r = newSite(t, testenv.Seed(2), production, r.file(0))
	for _, isRestricted := range []bool{true, false} {
		for _, n := range r.Nodes() {
			n.ShiftClock(restrictionTime * 2 / 3)
		}
		if r.must(r.Run(2 * stableSeconds * time.Second)); (len(r.store(2).mergeRestriction()) > 0) != isRestricted {
			t.Errorf("the guard is %v, want one: %v", r.store(2).mergeRestriction(), isRestricted)
		}
	}
}

func TestDamagedFileIsSetAsideOnceAnotherMemberHasTheState(t *testing.T) {
	r := newSite(t, testenv.Seed(1), production)
	r.fill(0, 3, 100)
	r.rest()
	damaged := slices.Clone(r.file(0))
	damaged[len(damaged)-20]++
	r.restartAll(damaged, nil)
	r.must(r.Run(20 * time.Minute))
	if r.store(0).IsLoaded() || r.store(1).IsLoaded() || !bytes.Equal(r.file(0), damaged) || r.finding(0, "clusterstate-damaged") == "" {
		t.Fatal("without the state, a member is loaded, the file has changed, or the finding is missing")
	}
	r.node(2).Start()
	r.rest()
	r.expectKeys(0, 0, 1, 2)
	r.expectAside(0, damaged, asideDamaged)
}

// Member state can be late, so a member may not know yet that another is a stranger.
func TestWritesOfAnotherHistoryAreRefusedAtTheMerge(t *testing.T) {
	testenv.Slow(t)
	withStaging(t, func(r *rig, foreign []byte) {
		r.restartAll(foreign, nil)
		r.rest()
		r.node(2).Start()
		r.must(r.Until(r.store(2).IsLoaded, time.Minute))
		for _, pair := range [][2]int{{0, 1}, {0, 2}, {2, 0}} {
			from, to := pair[0], pair[1]
			request := &clusterstatev1.Request{Spans: make([]clusterstatev1.Span, 1)}
			r.store(from).addHistoryProof(request, r.node(to).ID())
			if got := r.store(to).admits(request); got != (to == 1) {
				r.t.Errorf("n%d admits the writes of n%d: %v", to, from, got)
			}
		}
	})
}
