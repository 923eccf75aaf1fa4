package sharded

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

const distantRoundTrip = 300 * time.Millisecond

// deployFarApart returns four members that are far from each other, but near the client.
func deployFarApart(t *testing.T, kind storeKind) *deployment {
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 4}, kind)
	for _, from := range d.hosts {
		for _, to := range d.hosts {
			if from != to {
				d.SetLink(from, to, sim.Link{Latency: distantRoundTrip / 2})
			}
		}
	}
	d.run(time.Minute)
	d.putAll("far") // so the calls know the distance
	d.run(10 * time.Second)
	return d
}

// alwaysInTenures checks each tenure after each event.
func (d *deployment) alwaysInTenures(name string, check func(*tenure) error) {
	d.Always(name, func() error {
		for _, n := range d.running() {
			for _, sh := range d.services[n.ID()].all {
				if sh.tenure == nil {
					continue
				}
				if err := check(sh.tenure); err != nil {
					return fmt.Errorf("shard %d at %v: %w", sh.number, n, err)
				}
			}
		}
		return nil
	})
}

func TestWritesGoOnWhileAReplicaRetires(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := deployFarApart(t, plain)
	leaver := d.hosts[3]
	for _, from := range d.hosts[:3] {
		d.SetLink(from, leaver, sim.Link{Latency: distantRoundTrip * 2 / 3}) // it is the last to get a write
	}
	d.alwaysInTenures("writes wait for the in-sync replicas, and for nothing else", func(r *tenure) error {
		if !r.isServing() {
			return nil
		}
		everywhere := r.shard.Changes
		for _, f := range r.followers {
			if f.isAwaited() {
				everywhere = min(everywhere, f.sent)
			}
			if f.isCurrent && f.sent < r.confirmed {
				return fmt.Errorf("%s lacks a confirmed write", f.member.ID)
			}
		}
		if len(r.waiters) > 0 && r.waiters[0].change <= everywhere {
			return fmt.Errorf("all replicas have %s, but its write still waits", r.waiters[0].key)
		}
		return nil
	})
	for i := range deployedKeys {
		key := fmt.Sprint("k", i)
		holder := d.member(key, true)
		d.client.Go(func() {
			for round := 0; round < 8 && holder != leaver; round++ {
				status, body, err := d.send(http.MethodPut, holder.ID(), key, fmt.Sprint(round))
				if status != http.StatusOK {
					t.Errorf("%s: %d %q, %v", key, status, body, err)
				}
			}
		})
	}
	d.stop(leaver)
	d.run(defaultTimeout)
}

func TestNewReplicaDoesNotProlongATakeover(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := deployFarApart(t, inMemory)
	firstEpochs := map[*tenure]epoch{}
	d.alwaysInTenures("one epoch for a takeover", func(r *tenure) error {
		if firstEpochs[r] == (epoch{}) {
			firstEpochs[r] = r.set.epoch
		}
		if !r.isServing() && r.set.epoch != firstEpochs[r] {
			return fmt.Errorf("requests wait for a second epoch, of %v", r.members())
		}
		return nil
	})
	d.stop(d.hosts[3])
	d.settle()
	d.expectAll("far")
}
