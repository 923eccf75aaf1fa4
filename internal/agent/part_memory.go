package agent

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"time"
)

// memoryInterval is how often the agent reads its memory limit, which can change while it runs.
const memoryInterval = 10 * time.Second

// memoryPart keeps the agent within the memory limit of its container or service. Left alone, Go lets the heap grow to
// twice what is in use. GOMEMLIMIT turns the part off.
type memoryPart struct {
	host Host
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

// prepare lowers the default size of the cluster state, so that a full store rejects writes instead of getting all agents killed.
func (p *memoryPart) prepare(c *agentConfig) error {
	p.host, p.isOn = c.options.Host, c.options.variable("GOMEMLIMIT") == ""
	limit, store := p.host.MemoryLimit(), c.agent.Store
	size, advised, largest := int64(store.Memory), advisedStoreWithin(limit), storeWithin(limit)
	if !p.isOn || limit == 0 || !store.IsOn || size <= advised {
		return nil
	}
	remedy := "raise that limit, or give -kv-memory " + mebibytes(advised)
	switch {
	case c.sourceOf("agent.kv_memory") == "default":
		c.storeMemory = int(min(size, largest))
		c.advisedStoreMemory = int(advised)
		c.log.Info("the size of the cluster state is lowered to fit the memory limit", "kv_memory", mebibytes(advised), "limit", mebibytes(limit))
	case size > largest:
		c.log.Warn("a full cluster state would exceed the memory limit: "+remedy, "limit", mebibytes(limit))
	default:
		c.log.Warn("catching up with a full cluster state can exceed the memory limit: "+remedy, "limit", mebibytes(limit))
	}
	return nil
}

func (p *memoryPart) start(ctx context.Context, r *runningAgent) error {
	if !p.isOn {
		return nil
	}
	limit := p.follow(0, r.log) // before the store reads its file
	go func() {
		for ticks := time.Tick(memoryInterval); ; {
			select {
			case <-ticks:
				limit = p.follow(limit, r.log)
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
		log.Debug("heap limited", "heap", mebibytes(heapWithin(limit)), "limit", mebibytes(limit))
	}
	return limit
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%dMiB", bytes>>20) }
