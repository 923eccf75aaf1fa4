package scenario

import (
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// maxQuietPackets is a probe and an ack in each second, and a tenth more.
const maxQuietPackets = 2.2

// distantLayouts are the sizes and parameters of clusters with long links. The scenario itself checks that crashes and a
// lost zone are noticed, and that no running member is accused.
var distantLayouts = []struct {
	nodes  int
	params string
}{
	{2, "zones=2,crashes=1"},
	{3, "crashes=1"},
	{5, "zones=2,remote=1,named=false,crashes=1"},
	{6, "zones=6,named=false"},
	{9, "cut=true"},
	{9, "named=false,cut=true"},
	{18, "cut=true"},
	{18, "zones=2,remote=1,crashes=1,for=1m"},
}

func TestDistantClustersAreQuietAndNoticeFailures(t *testing.T) {
	testenv.Slow(t)
	for _, links := range []string{"rtt=250ms", "rtt=800ms", "rtt=1s"} {
		for _, layout := range distantLayouts {
			for _, detector := range sim.Detectors {
				if detector == sim.Partners && layout.nodes < 18 { // smaller clusters have no partners
					continue
				}
				r := Request{
					Scenario: fmt.Sprintf("zones:writes=0,%s,%s", links, layout.params),
					Nodes:    layout.nodes, Seed: testenv.Seed(1), Detector: detector,
				}
				t.Run(fmt.Sprint(r.Scenario, "/", r.Nodes, "/", detector), func(t *testing.T) {
					t.Parallel()
					if packets := mustRun(t, r).Zones.QuietPackets; packets > maxQuietPackets {
						t.Errorf("%.2f packets per node and second", packets)
					}
				})
			}
		}
	}
}

func TestDistantCrashIsDetectedWithNoticesAndHandshakes(t *testing.T) {
	testenv.Slow(t)
	for _, rtt := range []time.Duration{80 * time.Millisecond, 250 * time.Millisecond, 900 * time.Millisecond} {
		testNoticesAndHandshakes(t, rtt)
	}
}

func testNoticesAndHandshakes(t *testing.T, rtt time.Duration) {
	for name, change := range map[string]func(*sim.Options){
		"closed ports": func(o *sim.Options) { o.Unreachable = true },
		"connections":  func(o *sim.Options) { o.Handshake.Duration, o.Detector = rtt, sim.Partners },
	} {
		for _, layout := range distantLayouts {
			r := Request{Scenario: fmt.Sprintf("zones:rtt=%v,writes=0,%s,for=10s", rtt, layout.params), Nodes: layout.nodes, Seed: testenv.Seed(1)}
			_, p, err := r.plan()
			if err != nil {
				t.Fatal(err)
			}
			change(&p.Options)
			c, err := sim.New(p.Options)
			if err != nil {
				t.Fatal(err)
			}
			for _, entry := range p.Timeline {
				c.At(entry.At, entry.Fault)
			}
			if err := r.run(c, p); err != nil {
				t.Errorf("%s with %s: %v", r.Command(), name, err)
			}
		}
	}
}
