package hosts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func valueOf(key int) []byte { return fmt.Appendf(nil, "%0*d", *valueBytes, key) }

// writesOf sets some keys to their values.
func writesOf(first, count int) (writes []admin.KVWrite) {
	for key := first; key < first+count; key++ {
		writes = append(writes, admin.KVSet(strconv.Itoa(key), valueOf(key), 0))
	}
	return writes
}

// fill writes values, with -full until the store rejects them, and then each of them twice more. One agent misses that, and so
// needs memory for its old state and the new one.
func (r *rollout) fill() {
	first, batch := r.instances[0], max(200_000/(*valueBytes+200), len(r.instances))
	write := func(wait int, writes ...admin.KVWrite) error {
		return first.agent.Load().admin.WriteKV(r.t.Context(), wait, testenv.Hung, writes...)
	}
	first.must(write(0, admin.KVSet("room", make([]byte, 10_000), 0))) // for the counter
	for ; *isFull || r.keys == 0; r.keys += batch {
		err := write(0, writesOf(r.keys, batch)...)
		if hasCode(err, admin.CodeFull) {
			break
		}
		first.must(err)
	}
	first.must(write(clusterstate.All))
	absent := r.instances[1]
	absent.stop()
	for key := 0; key < 2*r.keys; key += batch {
		first.must(write(0, writesOf(key%r.keys, batch)...))
	}
	absent.start()
	r.awaitReady(absent)
	first.must(write(clusterstate.All, admin.KVRemove("room")))
}

// load uses all agents until stop is called. A request may fail while its agent restarts, but no answer may be wrong.
func (r *rollout) load() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var clients sync.WaitGroup
	for host, i := range r.instances {
		for kind, request := range []func(*instance, *rand.Rand) error{r.write, r.read, r.resolve} {
			random := rand.New(rand.NewPCG(testenv.Seed(uint64(host)), uint64(kind)))
			clients.Go(func() {
				for ; ctx.Err() == nil && !r.t.Failed(); <-time.After(50 * time.Millisecond) {
					before := i.restarts.Load()
					if err := request(i, random); err != nil && i.isSteadySince(before) {
						r.t.Errorf("%s is not restarting, but a request fails: %v\n%s", i.host.name, err, i.agent.Load().lastLines())
					}
				}
			})
		}
	}
	return func() { cancel(); clients.Wait() }
}

// awaitLoad waits until each kind of request has succeeded again.
func (r *rollout) awaitLoad() {
	r.t.Helper()
	for name, count := range map[string]*atomic.Int64{"writes": &r.confirmed, "reads": &r.reads, "lookups": &r.lookups} {
		enough := count.Load() + 2*int64(len(r.instances))
		r.await(r.instances[0], func() error {
			if count.Load() < enough {
				return fmt.Errorf("%s do not succeed", name)
			}
			return nil
		})
	}
}

// write waits for no other member, because a stop hands over what the agent has accepted.
func (r *rollout) write(i *instance, random *rand.Rand) error {
	// Each agent has keys of its own. Concurrent writes of one key would both take room until the next one.
	key := random.IntN(r.keys/len(r.instances))*len(r.instances) + slices.Index(r.instances, i)
	err := i.agent.Load().admin.WriteKV(r.t.Context(), 0, 0, append(writesOf(key, 1), admin.KVAdd("writes", 1))...)
	failure, isAnswer := errors.AsType[*admin.Error](err)
	isRefused := isAnswer && failure.Code != admin.CodeUnconfirmed
	if !isRefused && !errors.Is(err, fs.ErrNotExist) {
		r.attempted.Add(1)
	}
	if err == nil {
		r.confirmed.Add(1)
	}
	return err
}

func (r *rollout) read(i *instance, random *rand.Rand) error {
	key := random.IntN(r.keys)
	entry, err := i.agent.Load().admin.GetKV(r.t.Context(), strconv.Itoa(key))
	if hasCode(err, admin.CodeUnknownKey) || err == nil && !bytes.Equal(entry.Value, valueOf(key)) {
		r.t.Errorf("%s has %.20q, %v for the key %d", i.host.name, entry.Value, err, key)
	}
	if err == nil {
		r.reads.Add(1)
	}
	return err
}

// resolve wants each service in the answer that is not restarting, and none that has stopped.
func (r *rollout) resolve(server *instance, _ *rand.Rand) error {
	if !server.hasDNS {
		return nil
	}
	restarts, wasDown := map[*instance]int64{}, map[*instance]bool{}
	for _, i := range r.instances {
		restarts[i], wasDown[i] = i.restarts.Load(), i.service.Load() == nil
	}
	found, err := r.lookUp(server)
	if failure, ok := errors.AsType[*net.DNSError](err); ok && !failure.IsNotFound {
		return err
	}
	r.lookups.Add(1)
	for _, i := range r.instances {
		isListed := slices.Contains(found, i.host.addresses[0])
		isMissing := !isListed && i.hasService && i.isSteadySince(restarts[i])
		if isDown := wasDown[i] && i.service.Load() == nil; isMissing || isListed && isDown {
			r.t.Errorf("%s answers %v, which is wrong about %s\n%s", server.host.name, found, i.host.name, server.agent.Load().lastLines())
		}
	}
	return nil
}

// lookUp asks over UDP. A pod is asked by another one.
func (r *rollout) lookUp(server *instance) ([]netip.Addr, error) {
	from, address := server.host, "127.0.0.1:8600"
	if server.isProcess1 {
		from, address = r.lab.hosts[len(r.lab.hosts)-1], netip.AddrPortFrom(server.host.addresses[0], 8600).String()
	}
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return from.dial(ctx, "udp", address) }}
	return resolver.LookupNetIP(r.t.Context(), "ip4", "web.service.hearsay.internal.")
}
