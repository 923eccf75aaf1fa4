package agent

import (
	"context"
	"log/slog"
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

// memoryInterval is how often the agent reads its memory limit, which can change while it runs.
const memoryInterval = 10 * time.Second

// memoryPart keeps the agent within the memory limit of its container or service. Left alone, Go lets the heap grow to
// twice what is in use. GOMEMLIMIT turns the part off.
type memoryPart struct {
	host daemon.Host
	isOn bool
}

// heapWithin returns the part of a limit that is for Go. The rest is for the program's code, the kernel, checks and handlers.
func heapWithin(limit int64) int64 { return limit / 4 * 3 }

// storeWithin returns the size of the largest cluster state that fits a limit, in whole MiB. It leaves the collector room to work.
func storeWithin(limit int64) int64 {
	const withoutStore = 64 << 20
	return max((limit-withoutStore)/7*4, limit/8, 1<<20) >> 20 << 20
}

// advisedStoreWithin returns the size of the largest cluster state that also leaves room for an import or for catching up, which
// hold a second state beside the first.
func advisedStoreWithin(limit int64) int64 {
	quarter := max(limit/4, 1<<20) >> 20 << 20
	return min(quarter, storeWithin(limit))
}

// Prepare lowers the default size of the cluster state, so that a full store rejects writes instead of getting all agents killed.
func (p *memoryPart) Prepare(c *daemon.Config) error {
	p.host, p.isOn = c.Options.Host, c.Options.Variable("GOMEMLIMIT") == ""
	limit, store := p.host.MemoryLimit(), c.Agent.Store
	size, advised, largest := int64(store.Memory), advisedStoreWithin(limit), storeWithin(limit)
	if !p.isOn || limit == 0 || !store.IsOn || size <= advised {
		return nil
	}
	keys := []string{"agent.kv", "agent.kv_memory"}
	remedy := "raise that limit, or give -kv-memory " + daemon.Mebibytes(advised)
	switch {
	case c.SourceOf("agent.kv_memory") == "default":
		c.StoreMemory = int(min(size, largest))
		c.AdvisedStoreMemory = int(advised)
		c.Log.Info("the size of the cluster state is lowered to fit the memory limit", "kv_memory", daemon.Mebibytes(advised), "limit", daemon.Mebibytes(limit))
	case size > largest:
		c.WarnAboutHost(keys, "a full cluster state would exceed the memory limit: "+remedy, "limit", daemon.Mebibytes(limit))
	default:
		c.WarnAboutHost(keys, "catching up with a full cluster state can exceed the memory limit: "+remedy, "limit", daemon.Mebibytes(limit))
	}
	return nil
}

func (p *memoryPart) Start(ctx context.Context, r *daemon.Running) error {
	if !p.isOn {
		return nil
	}
	limit := p.follow(0, r.Log) // before the store reads its file
	go func() {
		for ticks := time.Tick(memoryInterval); ; {
			select {
			case <-ticks:
				limit = p.follow(limit, r.Log)
			case <-ctx.Done():
				return
			}
		}
	}()
	return nil
}

// follow applies the limit if it is not the last one, and returns it.
func (p *memoryPart) follow(last int64, log *slog.Logger) int64 {
	limit := p.host.MemoryLimit()
	switch limit {
	case last:
	case 0:
		p.host.SetHeapLimit(math.MaxInt64)
	default:
		p.host.SetHeapLimit(heapWithin(limit))
		log.Debug("heap limited", "heap", daemon.Mebibytes(heapWithin(limit)), "limit", daemon.Mebibytes(limit))
	}
	return limit
}
