package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// patients is a quiet cluster in virtual time, with the default settings.
type patients struct {
	*testing.T
	network *memory.Network
	nodes   []*hearsay.Node
	// log is that of n0.
	log strings.Builder
}

func withPatients(t *testing.T, count int, run func(*patients)) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		p := &patients{T: t, network: open("").(memory.Config).Network}
		for i := range count {
			cfg := hearsay.Config{NodeID: fmt.Sprint("n", i), Cluster: cluster, Transport: open("")}
			if i == 0 {
				cfg.Logger = slog.New(slog.NewTextHandler(&p.log, nil))
			} else {
				cfg.Seeds = []string{p.nodes[0].LocalAddr().String()}
			}
			p.nodes = append(p.nodes, start(t, cfg))
		}
		awaitAll(t, p.nodes...)
		after(5 * time.Second)
		run(p)
	})
}

// split separates the first nodes from the others.
func (p *patients) split(count int) {
	var all []netip.AddrPort
	for _, n := range p.nodes {
		all = append(all, n.LocalAddr())
	}
	p.network.Partition(all[:count], all[count:])
}

// wantLines fails unless the findings begin with these texts.
func (p *patients) wantLines(found []hearsay.Finding, err error, want []string) {
	p.Helper()
	if err != nil || !slices.EqualFunc(found, want, func(f hearsay.Finding, text string) bool { return strings.HasPrefix(f.String(), text) }) {
		p.Errorf("found %q, %v\n want %q", found, err, want)
	}
}

func (p *patients) knows(i int, want ...string) {
	p.Helper()
	found, err := p.nodes[i].Findings()
	p.wantLines(found, err, want)
}

func (p *patients) diagnoses(i int, want ...string) {
	p.Helper()
	d, err := p.nodes[i].Diagnose(testenv.Context(p))
	p.wantLines(d.Findings, err, want)
}

// finalLog ends n0, and returns its log.
func (p *patients) finalLog() string {
	_ = p.nodes[0].Close()
	return p.log.String()
}

func TestHalvesReportASplit(t *testing.T) {
	withPatients(t, 6, func(p *patients) {
		const text = ": probably a partition: 3 of 6 members do not answer; check the network between them and the others; do not forget members that still run: they return when the partition heals"
		p.split(3)
		after(time.Minute)
		p.diagnoses(0, "n3, n4, n5"+text)
		p.knows(5, "n0, n1, n2"+text)
		if log := p.finalLog(); strings.Count(log, text) != 1 {
			p.Errorf("the log is\n%s", log)
		}
	})
}

func TestCrashesOfHalfAreNoSplit(t *testing.T) {
	withPatients(t, 6, func(p *patients) {
		for _, n := range p.nodes[3:] {
			_ = n.Close()
		}
		after(30 * time.Second)
		p.diagnoses(0, "n3, n4, n5: dead: the host answers, but the process is not running; start it again")
	})
}

func TestNodeWithoutLinkBlamesItself(t *testing.T) {
	withPatients(t, 10, func(p *patients) {
		const text = "n0: gets no answer from any member, so its view of them is unreliable; check the link, address and firewall of this host"
		const effect = "n0: serves its last good member list, which may be stale, because it lacks n1, n2"
		p.split(1)
		after(5 * time.Second)
		p.knows(0, text, effect)
		after(15 * time.Second)
		p.diagnoses(0, text, effect)
		p.diagnoses(1, "n0: dead: no member gets an answer; check its host, process and network; only if it is permanently gone: hearsay forget n0")
		p.network.Heal()
		after(5 * time.Second)
		p.diagnoses(1)
		p.split(1) // now it flaps
		after(20 * time.Second)
		p.network.Heal()
		after(5 * time.Second)
		p.knows(1, "n0: was declared dead, is running again, and waits before it returns; it returns automatically")
		p.diagnoses(1, "n0: was declared dead, is running again, and returns at about 2000-01-01T00:0")
		after(time.Minute)
		p.diagnoses(1)
		if log := p.finalLog(); !strings.Contains(log, text) || !strings.Contains(log, effect) || !strings.Contains(log, "the view is current") {
			p.Errorf("the log is\n%s", log)
		}
	})
}

func TestSilenceDoesNotHideALossyLink(t *testing.T) {
	testenv.Slow(t)
	withPatients(t, 5, func(p *patients) {
		if err := p.network.SetLink(netip.AddrPort{}, p.nodes[0].LocalAddr(), memory.Link{Loss: 0.8}); err != nil {
			p.Fatal(err)
		}
		after(5 * time.Minute)
		p.split(1)
		after(6 * time.Second)
		found, err := p.nodes[0].Findings()
		if text := fmt.Sprint(found); !strings.Contains(text, "gets no answer from any member") || !strings.Contains(text, "loses most packets") {
			p.Errorf("found %q, %v", found, err)
		}
	})
}

func TestChangeIsNoDisagreement(t *testing.T) {
	withPatients(t, 10, func(p *patients) {
		if err := p.nodes[3].SetHealth(hearsay.HealthHealthy); err != nil {
			p.Fatal(err)
		}
		for range 100 {
			if a, err := p.nodes[0].Agreement(); a.Ratio != 1 || err != nil {
				p.Fatal(a, err)
			}
			p.knows(0)
			after(50 * time.Millisecond)
		}
	})
}

func TestQuarantineIsNamedOnOtherHosts(t *testing.T) {
	withPatients(t, 4, func(p *patients) {
		if err := p.nodes[1].Quarantine(hearsay.QuarantineTarget{ID: "n2"}, time.Hour); err != nil {
			p.Fatal(err)
		}
		after(10 * time.Second)
		p.diagnoses(0, "n1: has n2 in quarantine until 2000-01-01T01:00:")
		p.knows(0, "n1: has a different view from n0; run hearsay doctor there")
	})
}

func TestDiagnoseComparesPlacements(t *testing.T) {
	withPatients(t, 4, func(p *patients) {
		for i, shards := range []int{64, 64, 128} {
			if _, err := placement.Start(p.nodes[i], placement.Config{Name: "jobs", Shards: shards}); err != nil {
				p.Fatal(err)
			}
		}
		after(time.Second)
		p.diagnoses(3, `n2: placement "jobs" is {Shards: 128, Copies: 1, Filter: "", rule 1}, but {Shards: 64, Copies: 1, Filter: "", rule 1} on n0, n1; use the same value on all members`)
	})
}

func TestDiagnoseEnds(t *testing.T) {
	withPatients(t, 3, func(p *patients) {
		p.split(1)
		ctx, cancel := context.WithTimeout(p.Context(), time.Second)
		defer cancel()
		if _, err := p.nodes[0].Diagnose(ctx); !errors.Is(err, context.DeadlineExceeded) {
			p.Errorf("with its context: %v", err)
		}
		time.AfterFunc(time.Second, func() { _ = p.nodes[0].Close() })
		if _, err := p.nodes[0].Diagnose(p.Context()); !errors.Is(err, hearsay.ErrClosed) {
			p.Errorf("with the node: %v", err)
		}
	})
}

func TestLargeClusterLogsLeavesTogether(t *testing.T) {
	withPatients(t, 40, func(p *patients) {
		if d, err := p.nodes[0].Diagnose(p.Context()); len(d.Examined) != 40 || err != nil {
			p.Errorf("examined %v, %v", d.Examined, err)
		}
		after(10 * time.Second)
		for _, n := range p.nodes[30:] {
			if err := n.Leave(testenv.Context(p)); err != nil {
				p.Fatal(err)
			}
		}
		_ = p.nodes[1].Close()
		awaitStatus(p.T, p.nodes[0], "n1", hearsay.StatusDead)
		log := p.finalLog()
		if strings.Contains(log, "to=removed") || strings.Count(log, `left="n3`) != 1 || !strings.Contains(log, "to=dead") {
			p.Errorf("the log is\n%s", log)
		}
	})
}
