package sharded_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// runCounts is a store with the number of runs of each job.
type runCounts map[string]uint64

func (c runCounts) Save(job string) ([]byte, error) {
	if c[job] == 0 {
		return nil, nil
	}
	return binary.AppendUvarint(nil, c[job]), nil
}

func (c runCounts) Load(job string, saved []byte) error {
	c[job], _ = binary.Uvarint(saved)
	return nil
}

// countedRun is a run whose number Do has confirmed.
type countedRun struct {
	member string
	number uint64
	fence  uint64
	at     time.Duration
}

// Each member tries to count a run of each job once a second, as a scheduler would. No number may be confirmed twice, the fencing
// token may not fall, and the runs must go on after the fault.
func TestDoConfirmsNoNumberTwice(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const members, jobs, maxGap = 4, 10, 8 * time.Second
	for name, fault := range map[string]func(*sim.Node){
		"leave": (*sim.Node).Leave,
		"pause": func(n *sim.Node) { n.Pause(20 * time.Second) },
		"cut":   func(n *sim.Node) { n.CutOff(time.Minute) },
		"crash": (*sim.Node).Crash,
	} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
				var c *sim.Cluster
				latest := map[string]countedRun{}
				confirm := func(job string, run countedRun) {
					last, hasRun := latest[job]
					if run.number <= last.number || run.fence < last.fence {
						t.Errorf("%s has %+v after %+v", job, run, last)
					}
					if hasRun && run.at-last.at > maxGap {
						t.Errorf("%s has not run between %+v and %+v", job, last, run)
					}
					latest[job] = run
				}
				start := func(n *sim.Node) error {
					group, err := quorum.Start(n, quorum.Config{Expect: members})
					if err != nil {
						return err
					}
					counts := runCounts{}
					service, err := sharded.Start(n, sharded.Config{Placement: placement.Config{Shards: 64, Copies: 2, Quorum: group}}, counts)
					if err != nil {
						return err
					}
					for i := range jobs {
						job := fmt.Sprint("job-", i)
						n.Go(func() {
							for n.Err() == nil {
								run := countedRun{member: n.ID()}
								err := service.Do(context.Background(), job, func(fence uint64) {
									counts[job]++
									run.number, run.fence, run.at = counts[job], fence, c.Now()
								})
								if err == nil {
									confirm(job, run)
								}
								_ = n.WaitSignal(n.Context(time.Second), nil)
							}
						})
					}
					return nil
				}
				c, err := sim.New(sim.Options{Nodes: members, Seed: seed, Main: start})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				if err := c.Until(func() bool { return len(latest) == jobs }, time.Minute); err != nil {
					t.Fatal(err)
				}
				fault(c.Node(latest["job-0"].member))
				if err := c.Run(90 * time.Second); err != nil {
					t.Fatal(err)
				}
				for job, last := range latest {
					if c.Now()-last.at > maxGap {
						t.Errorf("%s has not run since %+v", job, last)
					}
				}
			})
		})
	}
}
