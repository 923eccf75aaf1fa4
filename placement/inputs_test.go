package placement

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/synthetic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// publishSettings lets a member open the placement, or close it if p is nil.
func publishSettings(node *synthetic.Node, m hearsay.Member, p *hearsayv1.PlacementSettings) {
	r := hearsayv1.NewPlacementStateReplica()
	if p != nil {
		_ = r.SetPlacementsEntry("", p)
	}
	node.Publish(m, r)
}

func settingsFor(c Config) *hearsayv1.PlacementSettings {
	return &hearsayv1.PlacementSettings{Rule: ruleVersion, Shards: uint32(c.Shards), Copies: uint32(max(c.Copies, 1)), Weight: DefaultWeight, Filter: c.Filter.Name}
}

// startAmong starts a placement that every nth member of a node has opened, from the second member on.
func startAmong(tb testing.TB, node *synthetic.Node, nth int, config Config) *Shards {
	tb.Helper()
	if _, err := hearsay.Attach(node, hearsayv1.NewPlacementStateReplica()); err != nil {
		tb.Fatal(err)
	}
	for i := 1; i < node.View().Len()-1; i += nth {
		publishSettings(node, synthetic.Member(i), settingsFor(config))
	}
	s, err := Start(node, config)
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

// randomSet returns a ReadySet with up to three shards. Some have the wrong length.
func randomSet(random *rand.Rand, shards int) []byte {
	set := make([]byte, readySize(shards))
	for range random.IntN(4) {
		shard := random.IntN(shards)
		set[shard/8] |= 1 << (shard % 8)
	}
	if random.IntN(8) == 0 {
		return append(set, 1, 2, 3)[:random.IntN(len(set)+4)]
	}
	return set
}

func TestInputsEqualThoseFromScratch(t *testing.T) {
	const members = 30
	testenv.Virtual(t, func(t *testing.T) {
		random, node := rand.New(rand.NewPCG(testenv.Seed(1), 1)), synthetic.Start(t, members)
		config := Config{Shards: 100, Filter: Role("db"), OnMismatch: func(Mismatch) {}}
		s := startAmong(t, node, 2, config)
		publish := func(m hearsay.Member) {
			p := settingsFor(config)
			p.Weight, p.Ready = uint32(random.IntN(3)), randomSet(random, 100)
			switch random.IntN(60) {
			case 0:
				p.Shards++
			case 1, 2, 3, 4, 5:
				p = nil
			}
			if random.IntN(3) > 0 {
				publishSettings(node, m, p)
				return
			}
			metadata := hearsayv1.NewMetadataReplica()
			_ = metadata.SetRoles([]string{"db", "web"}[random.IntN(4)/3:])
			node.Publish(m, metadata)
		}
		for range 300 {
			last := s.Table()
			lastMembers := slices.Clone(last.members)
			s.updating.Lock() // so the placement falls behind
			for range 1 << random.IntN(8) {
				node.Disturb(random, members, publish)
			}
			s.updating.Unlock()
			synctest.Wait()
			if got, want := s.Table().members, s.readAll(s.node.View(), s.stateOf); !slices.Equal(got, want) || !slices.Equal(last.members, lastMembers) {
				t.Fatalf("the members are %v, want %v, and the last table unchanged", got, want)
			}
		}
	})
}

func TestChangesOfOtherMembersCostLittle(t *testing.T) {
	testenv.Slow(t)
	testenv.Virtual(t, func(t *testing.T) {
		var asked atomic.Int64
		node := synthetic.Start(t, 10000)
		s := startAmong(t, node, 100, Config{Shards: 4096, Copies: 3, Filter: Filter{"all", func(Candidate) bool { asked.Add(1); return true }}})
		<-time.After(10 * time.Second)
		reads := countReads(s)
		asked.Store(0)
		if bytes := node.Churn(t, nil); bytes > 400_000 || reads.Load() > 2*500 || asked.Load() > 0 {
			t.Errorf("500 changes read %d members, filter %d, and allocate %d bytes a second", reads.Load(), asked.Load(), bytes)
		}
	})
}

// countReads counts the members whose state a placement reads from now on.
func countReads(s *Shards) *atomic.Int64 {
	s.updating.Lock()
	defer s.updating.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	reads, stateOf := new(atomic.Int64), s.stateOf
	s.stateOf = func(m hearsay.Member) *hearsayv1.PlacementState { reads.Add(1); return stateOf(m) }
	return reads
}

func TestChangesThatLeaveTheOwnersCostLittle(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, config := synthetic.Start(t, 2000), Config{Shards: 64}
		s := startAmong(t, node, 1, config)
		<-time.After(10 * time.Second)
		reads, table := countReads(s), s.Table()
		for i := 1; i <= 100; i++ {
			m, p := synthetic.Member(i), settingsFor(config)
			m.Status, p.Fence = hearsay.StatusSuspect, uint64(i)
			node.Set(m)
			synctest.Wait()
			publishSettings(node, m, p)
			synctest.Wait()
		}
		if reads.Load() > 2*200 || s.Table() != table {
			t.Errorf("200 changes read %d members; the table is the same: %v", reads.Load(), s.Table() == table)
		}
	})
}

// BenchmarkRestart follows a restart of one of 10,000 members, which has not opened the placement.
func BenchmarkRestart(b *testing.B) {
	node := synthetic.Start(b, 10000)
	startAmong(b, node, 100, Config{Shards: 4096, Copies: 3})
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		node.Restart(i%100*100, nil, node.Settle)
	}
}
