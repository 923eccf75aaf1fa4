package hosts

import (
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum"
)

var fleetCrashes = flag.Int("crashes", 3, "number of Raft leaders that TestFleetLeases kills")

const (
	maxLeaseGap = time.Second
	// leased is 1 in the counts of an agent that has had a lease.
	leased = "leased"
	// crashEffect is twice the time after which sessions expire.
	crashEffect = 10 * time.Second
)

// TestFleetLeases is a measurement: "make measure NAME=quorum-fleet" runs it. Each agent has a lease while the Raft leader crashes.
func TestFleetLeases(t *testing.T) {
	testenv.Long(t)
	if *fleetSize == 0 {
		testenv.NotApplicable(t, "a measurement: run it with make measure NAME=quorum-fleet")
	}
	if *fleetSize < maxVoters || *fleetSize > 250 {
		t.Fatalf("%d agents: give %d to 250", *fleetSize, maxVoters)
	}
	for _, transport := range fleetTransports {
		t.Run(transport, func(t *testing.T) {
			f := &fleet{cluster: newCluster(t, transport, "fleet", newLab(t, *fleetSize, lan4)), agents: map[string]*fleetAgent{}}
			f.flags = fmt.Sprintf(" -expect %d -data-dir /%s", *fleetSize, contestData)
			defer f.kill(f.lab.hosts)
			f.start(f.boot(f.lab.hosts))
			f.await(leased, 1)
			<-time.After(calmTime)
			t.Logf("start: %d gaps", len(f.takeLeaseGaps()))
			for leader, crashes := f.raftLeader(), 0; crashes < *fleetCrashes; crashes++ {
				f.kill([]*host{leader})
				<-time.After(crashEffect)
				leader = f.raftLeader()
				gaps := f.takeLeaseGaps()
				longest := slices.Max(append(gaps, 0))
				t.Logf("crash: %d gaps in the leases of %d others, the longest of %v", len(gaps), len(f.agents), longest)
				if longest > maxLeaseGap {
					t.Errorf("a gap may last %v", maxLeaseGap)
				}
			}
		})
	}
}

func (f *fleet) takeLeaseGaps() (gaps []time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, a := range f.agents {
		gaps, a.leaseGaps = append(gaps, a.leaseGaps...), nil
	}
	return gaps
}

// raftLeader also checks that each running agent has a session, since a gap is logged only at its end.
func (f *fleet) raftLeader() *host {
	hosts := f.lab.hosts
	running := hosts[slices.IndexFunc(hosts, func(h *host) bool { return f.agents[h.name] != nil })]
	var status quorum.Status
	if out := running.run("hearsay quorum status -json"); json.Unmarshal([]byte(out), &status) != nil {
		f.t.Fatalf("with %d agents, the status is: %s", len(f.agents), out)
	}
	if status.Sessions != len(f.agents) {
		f.t.Fatalf("%d agents have %d sessions", len(f.agents), status.Sessions)
	}
	return hosts[slices.IndexFunc(hosts, func(h *host) bool { return h.name == status.Leader })]
}
