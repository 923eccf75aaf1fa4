package hearsay

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

type wrappedNode struct{ AnyNode }

func TestRuntimeOfARealNode(t *testing.T) {
	testenv.Kernel(t)
	keys, err := udp.NewKeyring(udp.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	drawn := map[uint64]bool{}
	for _, isAlsoPlain := range []bool{false, true} {
		cfg := dirConfig(t, "a", t.TempDir())
		if isAlsoPlain {
			cfg.AdditionalTransports = []transport.Opener{cfg.Transport}
		}
		cfg.Transport = udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Keys: keys}
		cfg.ProbeInterval, cfg.Seed = 3*time.Second, [2]uint64{1, 1}
		n, err := Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		for _, when := range []string{"while it runs", "after its end"} {
			r := RuntimeOf(wrappedNode{n})
			if r.Simulated() || r.ProbeInterval() != cfg.ProbeInterval || r.DataDir() != cfg.DataDir || r.Encrypted() == isAlsoPlain {
				t.Errorf("%s: %+v, encrypted: %v", when, r, r.Encrypted())
			}
			drawn[r.Rand().Uint64()] = true
			_ = n.Close()
		}
	}
	if len(drawn) != 4 {
		t.Error("the random numbers follow from Config.Seed")
	}
}

func TestZeroRuntime(t *testing.T) {
	var r Runtime
	r.OnLeave(nil)()
	r.BeforeDrain(nil)()
	if r.Simulated() || r.ProbeInterval() != time.Second || r.DataDir() != "" || r.Encrypted() || r.Rand() == nil {
		t.Errorf("got %+v", r)
	}
}

func TestConcurrentLeavesShareTheirSteps(t *testing.T) {
	errLost := errors.New("lost")
	for _, want := range []error{errLost, ErrClosed} {
		testenv.Virtual(t, func(t *testing.T) {
			n := startAndSave(t, dirConfig(t, "a", ""))
			begun := make(chan struct{})
			RuntimeOf(n).OnLeave(func(ctx context.Context) error {
				close(begun)
				<-ctx.Done()
				return errLost
			})
			var leaves sync.WaitGroup
			for range 3 {
				leaves.Go(func() {
					if err := n.Leave(context.Background()); !errors.Is(err, want) {
						t.Errorf("got %v, want %v", err, want)
					}
				})
			}
			if <-begun; want == ErrClosed {
				_ = n.Close()
			}
			leaves.Wait()
		})
	}
}

// dirConfig returns the configuration of a node that is alone on its network.
func dirConfig(t *testing.T, id, dir string) Config {
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil {
		t.Fatal(err)
	}
	return Config{NodeID: id, Cluster: "test", DataDir: dir, Transport: memory.Config{Network: network}}
}

// startAndSave returns a node that has had the time to write its state file.
func startAndSave(t *testing.T, cfg Config) *Node {
	t.Helper()
	n, err := Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	time.Sleep(10 * time.Second)
	return n
}
