package nodetest_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

var localLink = link{roundTrip: time.Millisecond}

// startQuiet starts a cluster with the default timing, and lets it come to rest. The last node has the logger.
func startQuiet(t *testing.T, open func(string) transport.Opener, count int, logger *slog.Logger) (nodes []*hearsay.Node) {
	for i := range count {
		id := fmt.Sprint("n", i)
		cfg := hearsay.Config{NodeID: id, Cluster: cluster, Transport: open(id)}
		if i > 0 {
			cfg.Seeds = []string{nodes[0].LocalAddr().String()}
		}
		if i == count-1 {
			cfg.Logger = logger
		}
		nodes = append(nodes, start(t, cfg))
	}
	awaitAll(t, nodes...)
	after(20 * time.Second)
	return nodes
}

func isAvailable(id string) func(*hearsay.View) bool {
	return func(v *hearsay.View) bool {
		m, _ := v.Get(id)
		return m.Available()
	}
}

// The member sends a probe within an interval, and then stays out for half of one. Over QUIC, the others have dropped their
// connections to it, and its own dials have been in vain for seconds.
func TestMemberIsBackSoonAfterAShortOutage(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []int{3, 5} {
		for _, milliseconds := range []time.Duration{5500, 6000, 6500, 7000, 10000} {
			wantReturn(t, size, milliseconds*time.Millisecond, 2*time.Second)
		}
	}
}

// An isolated member has dropped its connections too. The outage can end just after the last packet of a dial.
func TestMemberIsBackAfterALongOutage(t *testing.T) {
	testenv.Long(t)
	for _, size := range []int{3, 20} {
		for _, outage := range []time.Duration{20 * time.Second, time.Minute} {
			wantReturn(t, size, outage, 2*time.Second+quic.DefaultDialTimeout/2+quic.DefaultBackoffMax)
		}
	}
}

// wantReturn cuts a member of a new cluster off. It must be available to all within a limit afterwards.
func wantReturn(t *testing.T, size int, outage, limit time.Duration) {
	t.Run(fmt.Sprintf("%d members, %v", size, outage), func(t *testing.T) {
		onLinks(t, localLink, func(t *testing.T, l *links, open func(string) transport.Opener) {
			nodes := startQuiet(t, open, size, nil)
			cutOff := nodes[size-1]
			l.impair(cutOff.LocalAddr(), 1, 1)
			after(outage)
			l.impair(cutOff.LocalAddr(), 0, 0)
			healedAt := time.Now()
			for _, n := range nodes {
				await(t, n, "the member", isAvailable(cutOff.ID()))
			}
			if took := time.Since(healedAt); took > limit {
				t.Errorf("it is back after %v, want at most %v", took, limit)
			}
		})
	})
}

func TestLossyMemberReportsItAndIsUnavailableOnce(t *testing.T) {
	testenv.Long(t)
	for name, loss := range map[string]struct{ in, out float64 }{"in": {0.8, 0}, "out": {0, 0.8}, "both": {0.8, 0.8}} {
		t.Run(name, func(t *testing.T) {
			onDatagramLinks(t, localLink, func(t *testing.T, l *links, open func(string) transport.Opener) {
				var log strings.Builder
				nodes := startQuiet(t, open, 5, slog.New(slog.NewTextHandler(&log, nil)))
				witness, lossy := nodes[0], nodes[4]
				absences, returns := make(chan int, 1), make(chan []hearsay.Absence, 1)
				go func() { absences <- countAbsences(t, witness, lossy.ID()) }()
				go func() { returns <- collectReturns(t, lossy) }()

				l.impair(lossy.LocalAddr(), loss.in, loss.out)
				after(5 * time.Minute)
				const problem = "loses most packets"
				found, err := lossy.Findings()
				if !slices.ContainsFunc(found, func(f hearsay.Finding) bool { return f.Kind == "packet_loss" && strings.Contains(f.String(), problem) }) {
					t.Errorf("found %q, %v", found, err)
				}
				if isAvailable(lossy.ID())(witness.View()) {
					t.Error("it is available")
				}
				l.impair(lossy.LocalAddr(), 0, 0)
				awaitAll(t, nodes...)
				after(time.Second)

				_, _ = witness.Close(), lossy.Close()
				if count, reasons := <-absences, <-returns; count != 1 || !slices.Equal(reasons, []hearsay.Absence{hearsay.AbsencePacketLoss}) {
					t.Errorf("it was unavailable %d times, and has returned after %q", count, reasons)
				}
				if count := strings.Count(log.String(), problem); count != 1 {
					t.Errorf("the log has the finding %d times:\n%s", count, &log)
				}
			})
		})
	}
}

// countAbsences returns how often a member has become unavailable to a node, when that has ended.
func countAbsences(t *testing.T, n *hearsay.Node, id string) (count int) {
	was := true
	for view := range n.Views(t.Context()) {
		is := isAvailable(id)(view)
		if was && !is {
			count++
		}
		was = is
	}
	return count
}

// collectReturns returns the reasons of all returns of a node, when it has ended.
func collectReturns(t *testing.T, n *hearsay.Node) (reasons []hearsay.Absence) {
	for event := range n.Events(t.Context(), 0) {
		if returned, ok := event.(hearsay.Returned); ok {
			reasons = append(reasons, returned.Reason)
		}
	}
	return reasons
}
