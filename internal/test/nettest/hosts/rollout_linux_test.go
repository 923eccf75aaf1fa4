package hosts

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var (
	isFull     = flag.Bool("full", false, "the rollouts fill the store, and enforce the memory limits")
	valueBytes = flag.Int("value-bytes", 1000, "the size of the values in a rollout")
)

// The pods of both manifests form one cluster.
func TestRolloutOfPods(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	r := newRollout(t, workloadOfManifest(t, "kubernetes.yaml"), workloadOfManifest(t, "kubernetes-sidecar.yaml"))
	for _, i := range r.instances {
		if i.host.ownNames = i.host.addresses; !i.hasService {
			r.lab.service = append(r.lab.service, i.host.addresses...)
		}
	}
	r.run()
}

// The seeds have Debian's /etc/hosts, in which their own name is a loopback address.
func TestRolloutOfUnits(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	r := newRollout(t, workloadOfUnit(t))
	r.lab.hosts[0].name, r.lab.hosts[1].name = "seed-1.example.com", "seed-2.example.com"
	r.run()
}

// rollout restarts the agents of a cluster one by one, while clients use DNS and the key-value store of all.
type rollout struct {
	t         *testing.T
	lab       *lab
	instances []*instance
	// keys is the number of values in the store. They never change, although they are written again.
	keys int
	// The counter "writes" was raised at least confirmed and at most attempted times.
	attempted, confirmed atomic.Int64
	reads, lookups       atomic.Int64
}

func newRollout(t *testing.T, workloads ...workload) *rollout {
	r := &rollout{t: t, lab: newLab(t, 0)}
	for _, w := range workloads {
		for range w.replicas {
			r.lab.add([]nic{lan4})
			i := &instance{workload: w, t: t, host: r.lab.hosts[len(r.instances)]}
			if *isFull {
				i.enterGroup = newMemoryGroup(t, i.host.namespace, w.memory)
			}
			r.instances = append(r.instances, i)
		}
	}
	r.lab.hosts[0].run("hearsay keygen -file keys")
	r.lab.copyKeys("etc/hearsay/keys")
	return r
}

func (r *rollout) run() {
	for _, i := range r.instances {
		i.start()
	}
	for _, i := range r.instances {
		r.awaitReady(i)
	}
	r.fill()
	stopLoad := r.load()
	defer stopLoad()
	for _, i := range r.instances {
		i.must(i.run(slices.Concat(i.argv, []string{"-check", "-strict", "-this-host"})...))
		i.checkUsage()
		i.restarts.Add(1)
		i.stop()
		r.awaitLoad()
		i.start()
		r.awaitReady(i)
		i.restarts.Add(1)
		r.awaitLoad()
	}
	stopLoad()
	r.checkEnd()
}

// await waits until try succeeds.
func (r *rollout) await(i *instance, try func() error) {
	r.t.Helper()
	deadline := time.Now().Add(testenv.Hung)
	for err := try(); err != nil; err = try() {
		if r.t.Failed() {
			r.t.FailNow() // a client has given the reason
		}
		if <-time.After(100 * time.Millisecond); time.Now().After(deadline) {
			r.t.Fatalf("%s: %v\n%s", i.host.name, err, i.agent.Load().lastLines())
		}
	}
}

// awaitReady waits for the readiness probe, and until all agents have the service of the instance in DNS.
func (r *rollout) awaitReady(i *instance) {
	r.t.Helper()
	a := i.agent.Load()
	a.await("its join", a.hasJoined)
	r.await(i, func() error {
		if !(client{a}).isReady(r.t.Context()) {
			return errors.New("not ready")
		}
		for _, server := range r.instances {
			if i.hasService && server.hasDNS {
				if found, err := r.lookUp(server); !slices.Contains(found, i.host.addresses[0]) {
					return fmt.Errorf("not in the answer of %s: %v, %v", server.host.name, found, err)
				}
			}
		}
		return nil
	})
}

// checkEnd checks that nothing is lost, and that all is well.
func (r *rollout) checkEnd() {
	var agents []*agent
	for _, i := range r.instances {
		agents = append(agents, i.agent.Load())
		i.must(i.agent.Load().admin.WriteKV(r.t.Context(), clusterstate.All, testenv.Hung))
	}
	agentsAgree(r.t, agents...)
	first := r.instances[0]
	for _, i := range r.instances {
		a := i.agent.Load()
		wantAddress(r.t, a, agents...)
		wantNoStatusSince(r.t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
		entry, err := a.admin.GetKV(r.t.Context(), "writes")
		if i.must(err); *entry.Counter < r.confirmed.Load() || *entry.Counter > r.attempted.Load() {
			r.t.Errorf("%s counts %d writes, want %d to %d", a.id, *entry.Counter, r.confirmed.Load(), r.attempted.Load())
		}
		if i.hasService {
			if first.must(first.run("hearsay", "call", "flush", "-member", a.id)); i.flushes.Load() != 1 {
				r.t.Errorf("the service of %s has got %d calls", a.id, i.flushes.Load())
			}
		}
		i.must(i.run("hearsay", "lock", "job", "--", "hearsay", "version"))
		i.checkUsage()
		r.await(i, func() error { return r.checkHealth(a) })
	}
	r.t.Logf("%d keys; %d writes, %d reads and %d lookups have succeeded", r.keys, r.confirmed.Load(), r.reads.Load(), r.lookups.Load())
}

// checkHealth wants a member that is not unhealthy, and has no finding other than its full store.
func (r *rollout) checkHealth(a *agent) error {
	status, err := a.admin.Status(r.t.Context())
	if err != nil {
		return err
	}
	for _, finding := range status.Findings {
		if finding.Kind != "clusterstate-full" || !*isFull {
			return errors.New(finding.Problem)
		}
	}
	if self, _ := status.View.Get(a.id); self.Health == hearsay.HealthUnhealthy {
		return errors.New("it is unhealthy")
	}
	return nil
}
