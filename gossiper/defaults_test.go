package gossiper_test

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// bareConfig has only the required fields.
func bareConfig(id string, address netip.AddrPort) membership.Config {
	return membership.Config{ID: id, Cluster: "test", Endpoints: []membership.Endpoint{{Network: memory.NetworkName, Address: address}}}
}

func joined(t *testing.T, cfg membership.Config, seeds ...netip.AddrPort) *membership.Coordinator {
	t.Helper()
	c, err := membership.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	c.SetSeeds(0, seeds)
	if err := c.Join(0); err != nil {
		t.Fatal(err)
	}
	return c
}

// wrapped hides the type of a coordinator.
type wrapped struct{ gossiper.Coordinator }

// assemble returns a gossiper with a wrapped coordinator and a wall clock that stands still. Neither may cost a default.
func assemble(link transport.Transport, c *membership.Coordinator) (*gossiper.Gossiper, error) {
	return gossiper.New(gossiper.Config{
		Transport: link, Coordinator: wrapped{c}, Publisher: gossiper.NewStream(c.View()), TickInterval: time.Second,
		WallClock: func() time.Time { return wall },
	})
}

func TestOnlyAGivenSeedRepeatsTheGeneration(t *testing.T) {
	cfg := bareConfig("a", peerA)
	start := func() membership.Generation {
		c := joined(t, cfg)
		if _, err := assemble(stubTransport{}, c); err != nil {
			t.Fatal(err)
		}
		return c.Generation()
	}
	if first, second := start(), start(); first == second {
		t.Errorf("a restart repeats the generation %v", first)
	}
	cfg.Seed = [2]uint64{testenv.Seed(1), 1}
	if first, second := start(), start(); first != second {
		t.Errorf("one seed gives the generations %v and %v", first, second)
	}
}

func TestRestartWithoutASeedReplacesTheMemberState(t *testing.T) {
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	var now time.Duration
	var links [3]transport.Transport
	var coordinators [3]*membership.Coordinator
	var steps [3]func() error
	slot := state.Slot{Type: 7, Field: 1}
	address := func(i int) netip.AddrPort { return netip.MustParseAddrPort(fmt.Sprint("192.0.2.1:", i+1)) }
	start := func(i int, value string) {
		id, startedAt := fmt.Sprint("n", i), now
		link, openErr := memory.Config{Network: network, Address: address(i)}.Open(transport.LocalNode{NodeID: id, Cluster: "test"})
		c := joined(t, bareConfig(id, address(i)), address(0))
		writeErr := c.WriteState(0, []state.Change{{Slot: slot, Value: []byte(value)}})
		loop, err := gossiper.New(gossiper.Config{
			Transport: link, Coordinator: c, Publisher: gossiper.NewStream(c.View()), TickInterval: time.Second,
			WallClock: func() time.Time { return wall.Add(now) },
		})
		if err := errors.Join(openErr, writeErr, err); err != nil {
			t.Fatal(err)
		}
		links[i], coordinators[i] = link, c
		steps[i] = func() error { return loop.Step(membership.Instant(now - startedAt)) }
	}
	expect := func(i int, value string) {
		for end := now + time.Minute; now < end; now += 20 * time.Millisecond {
			network.Advance(now)
			if err := errors.Join(steps[0](), steps[1](), steps[2]()); err != nil {
				t.Fatal(err)
			}
		}
		if got, _ := coordinators[1].StateOf(fmt.Sprint("n", i)).Get(slot); string(got.Value) != value {
			t.Errorf("n1 reads %q of n%d, want %q", got.Value, i, value)
		}
	}
	for i := range links {
		start(i, "first")
	}
	expect(0, "first")
	for round, i := range []int{0, 2, 0} {
		_ = links[i].Close()
		start(i, fmt.Sprint("restart ", round))
		expect(i, fmt.Sprint("restart ", round))
	}
}

func TestCoordinatorKeepsToTheSizesOfItsTransport(t *testing.T) {
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1), DatagramBudget: 512, MaxEnvelopeBytes: 512})
	if err != nil {
		t.Fatal(err)
	}
	var seeds []netip.AddrPort
	var coordinators []*membership.Coordinator
	var loops []*gossiper.Gossiper
	for i := range 3 {
		id := fmt.Sprint("n", i)
		link, err := memory.Config{Network: network}.Open(transport.LocalNode{NodeID: id, Cluster: "test"})
		if err != nil {
			t.Fatal(err)
		}
		cfg := bareConfig(id, link.Info().LocalAddr)
		cfg.Seed = [2]uint64{testenv.Seed(1), 1}
		c := joined(t, cfg, seeds...)
		loop, err := assemble(link, c)
		if err != nil {
			t.Fatal(err)
		}
		seeds, coordinators, loops = append(seeds, link.Info().LocalAddr), append(coordinators, c), append(loops, loop)
	}
	written := state.Change{Slot: state.Slot{Type: 7, Field: 1}, Value: make([]byte, 2000)}
	if err := coordinators[0].WriteState(0, []state.Change{written}); err != nil {
		t.Fatal(err)
	}
	hasLearned := map[*gossiper.Gossiper]bool{}
	for now := time.Duration(0); now < time.Minute; now += 10 * time.Millisecond {
		network.Advance(now)
		for _, loop := range loops {
			err := loop.Step(membership.Instant(now))
			if errors.Is(err, transport.ErrTooLarge) && !hasLearned[loop] {
				hasLearned[loop] = true
			} else if err != nil {
				t.Fatal(err)
			}
		}
	}
	if got, _ := coordinators[2].StateOf("n0").Get(written.Slot); len(got.Value) != len(written.Value) {
		t.Errorf("%d bytes of the state have arrived", len(got.Value))
	}
}

// stubTransport panics in each method.
type stubTransport struct{ transport.Transport }
