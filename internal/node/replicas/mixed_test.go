package replicas_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/before"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/state"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func attach[R hearsay.Replica](t *testing.T, n *sim.Node, r R) R {
	t.Helper()
	r, err := hearsay.Attach(n, r)
	must(t, err)
	return r
}

func startCluster(t *testing.T, options sim.Options) *sim.Cluster {
	t.Helper()
	c, err := sim.New(options)
	must(t, err)
	t.Cleanup(c.Close)
	must(t, c.Until(func() bool { return c.Agreed() }, time.Minute))
	return c
}

func schemaProblems(t *testing.T, n *sim.Node) (problems []string) {
	findings, err := n.Findings()
	must(t, err)
	for _, f := range findings {
		if f.Kind == diagnosis.SchemaDiffers {
			problems = append(problems, f.Problem)
		}
	}
	return problems
}

func TestSimulatedUpgradeWithChangedTypes(t *testing.T) {
	testenv.Slow(t)
	oldState := &before.Worker{
		Name: "old", Load: 9, Ban: "\n\x01x", Ratio: 1, Shards: map[int32]string{1: "a", 2: "b"}, Code: 9, Share: 1, Moved: "m",
		Part: &before.Part{Next: &before.Part{Weight: 9}}, Pairs: []before.Pair{{Key: "k", Value: "v"}},
	}
	newState := &after.Worker{
		Title: "new", Load: 9, Ban: &after.Part{Name: "x"}, Ratio: 1, Shards: map[int32]string{1: "a"}, Code: "9", Share: 1,
		Part: &after.Part{Next: &after.Part{Weight: 9}}, Pairs: map[string]string{"k": "v"},
		Choice: &after.Worker_Moved{Moved: "m"},
	}
	changed := []string{"ban", "code", "load", "moved", "pairs", "part.next.weight", "ratio", "shards.key", "share"}

	sim.Seeds(t, 10, func(t *testing.T, seed uint64) {
		c := startCluster(t, sim.Options{
			Nodes: 5, Seed: seed, Link: sim.Link{Latency: time.Millisecond, Spread: 50 * time.Millisecond, Loss: 0.05},
			Config: func(i int) hearsay.Config { return hearsay.Config{Observer: i == 4} },
		})
		old := attach(t, c.Node("n0"), before.NewWorkerReplica())
		upgraded, observer := attach(t, c.Node("n2"), after.NewWorkerReplica()), attach(t, c.Node("n4"), after.NewWorkerReplica())
		must(t, old.Set(oldState))
		must(t, attach(t, c.Node("n1"), before.NewWorkerReplica()).Set(oldState))
		must(t, upgraded.Set(newState))
		next, stop := old.Follow()
		defer stop()
		c.Always("no change has a value of another type", func() error {
			for change, ok := next(); ok; change, ok = next() {
				if change.Member == "n2" && change.Field != before.WorkerFieldName {
					return fmt.Errorf("n0 reads %+v", change.Value)
				}
			}
			return nil
		})

		namesAll := func(id, members string) bool {
			return slices.EqualFunc(schemaProblems(t, c.Node(id)), changed, func(problem, field string) bool {
				return strings.Contains(problem, "of "+members+", whose schema has mixed.v1.Worker."+field+" ")
			})
		}
		reads := func(r *after.WorkerReplica, want *after.Worker) bool {
			got, ok := r.Of("n0")
			return ok && got.Equal(want)
		}
		must(t, c.Until(func() bool { return namesAll("n0", "n2") && namesAll("n2", "n0, n1") && namesAll("n4", "n0, n1") }, time.Minute))
		late, rest := attach(t, c.Node("n3"), after.NewWorkerReplica()), &after.Worker{Title: "old"}
		must(t, c.Until(func() bool {
			return namesAll("n3", "n0, n1") && reads(upgraded, rest) && reads(observer, rest) && reads(late, rest)
		}, time.Minute))

		c.Node("n1").Crash()
		must(t, c.Until(func() bool { return namesAll("n2", "n0") }, time.Minute))
		c.Node("n0").Restart()
		must(t, c.Until(c.Node("n0").Joined, time.Minute))
		must(t, attach(t, c.Node("n0"), after.NewWorkerReplica()).Set(newState))
		must(t, c.Until(func() bool {
			return reads(upgraded, newState) && reads(observer, newState) &&
				schemaProblems(t, c.Node("n2")) == nil && schemaProblems(t, c.Node("n4")) == nil
		}, time.Minute))
	})
}

func TestSimulatedReaderLacksOnlyValuesThatItWouldMisread(t *testing.T) {
	c := startCluster(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	writer, reader := attach(t, c.Node("n0"), after.NewWorkerReplica()), attach(t, c.Node("n1"), before.NewWorkerReplica())
	step := func(name string, err error, findings int, isRight func(*before.Worker) bool) {
		t.Helper()
		must(t, err)
		must(t, c.Run(5*time.Second))
		isSeen := reader.View("n0", func(w *before.Worker) {
			if !isRight(w) {
				t.Errorf("%s: the reader has %+v", name, w)
			}
		})
		if problems := schemaProblems(t, c.Node("n1")); !isSeen || len(problems) != findings {
			t.Errorf("%s: the reader sees the writer: %v; its findings are %q", name, isSeen, problems)
		}
	}
	step("added and renamed fields", writer.Set(&after.Worker{Title: "a", Added: "b", Part: &after.Part{Name: "c", Added: "d"}}), 0,
		func(w *before.Worker) bool { return w.Name == "a" && w.Part.Name == "c" })

	hasPart := func(w *before.Worker) bool { return len(w.Parts) == 1 }
	step("an entry with the empty key", writer.SetPartsEntry("", &after.Part{Name: "a"}), 0, hasPart)
	step("an entry with a changed field", writer.SetPartsEntry("b", &after.Part{Weight: 1}), 1, hasPart)
	step("its removal", writer.RemovePartsEntry("b"), 0, hasPart)

	hasSmallKey := func(w *before.Worker) bool { return len(w.Widened) == 1 && w.Widened[1] == "small" }
	step("a wider key that fits", writer.SetWidenedEntry(1, "small"), 0, hasSmallKey)
	step("a wider key that would be cut", writer.SetWidenedEntry(1<<32+1, "large"), 1, hasSmallKey)
	step("its removal", writer.RemoveWidenedEntry(1<<32+1), 0, hasSmallKey)

	step("a case of a oneof", writer.SetText("a"), 0, func(w *before.Worker) bool { return w.GetText() == "a" })
	step("a changed case", writer.SetNumber(9), 1, func(w *before.Worker) bool { return w.Choice == nil })

	if n := testing.AllocsPerRun(100, func() { reader.View("n0", func(*before.Worker) {}) }); n > 0 {
		t.Errorf("a read allocates %v times", n)
	}
}

func TestSimulatedOutlineLeavesTheWholeBudget(t *testing.T) {
	const budget, tagAndLength = 1024, 3
	c := startCluster(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Config: func(int) hearsay.Config { return hearsay.Config{StateBudget: budget} }})
	writer, reader := attach(t, c.Node("n0"), after.NewWorkerReplica()), attach(t, c.Node("n1"), before.NewWorkerReplica())
	most := budget - state.SlotOverhead - tagAndLength
	for _, size := range []int{most, 1, most} {
		must(t, writer.SetBlob(make([]byte, size)))
	}
	var over *state.BudgetError
	if err := writer.SetBlob(make([]byte, most+1)); !errors.As(err, &over) || *over != (state.BudgetError{Bytes: budget + 1, Budget: budget}) {
		t.Errorf("one more byte gives %v", err)
	}
	must(t, c.Until(func() bool {
		w, ok := reader.Of("n0")
		return ok && len(w.Blob) == most
	}, time.Minute))
}

func TestSimulatedOtherSchemaCausesNoTraffic(t *testing.T) {
	sent := func(reader hearsay.Replica) uint64 {
		c := startCluster(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)})
		must(t, attach(t, c.Node("n0"), after.NewWorkerReplica()).SetLoad(9))
		attach(t, c.Node("n1"), reader)
		must(t, c.Run(time.Minute))
		_, bytes := c.Sent()
		return bytes
	}
	if equal, mixed := sent(after.NewWorkerReplica()), sent(before.NewWorkerReplica()); mixed != equal {
		t.Errorf("a mixed cluster sends %d bytes, and another one %d", mixed, equal)
	}
}
