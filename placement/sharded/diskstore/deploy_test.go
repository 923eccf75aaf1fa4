//go:build unix

package diskstore

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
)

var (
	replacements = flag.Int("replacements", 2, "the number of hosts that TestDeploymentsLoseNothing replaces one by one")
	transports   = flag.String("transports", "udp", "the transports of TestDeploymentsLoseNothing, separated by commas")
)

func TestDeploymentsLoseNothing(t *testing.T) {
	testenv.Long(t)
	for transport := range strings.SplitSeq(*transports, ",") {
		t.Run(transport, func(t *testing.T) {
			d := &deployment{cluster: newCluster(t, transport, 3, 256)}
			d.ids = d.add(3)
			d.useAllShards()
			d.startLoad(50*time.Millisecond, d.send)
			for i := range *replacements {
				d.replace(1, i%4 == 1)
			}
			d.replace(3, true)
			d.useAllShards()
			d.judge()
		})
	}
}

// deployment replaces hosts without a pause. It knows only readiness, the result of a stop, and whether a volume may go.
// No request may fail.
type deployment struct {
	*cluster
	hosts int
	// backends get the requests. cluster.mu protects the list.
	backends []*backend
}

type backend struct {
	id       string
	requests sync.WaitGroup
}

// replace replaces the oldest hosts with empty ones of other names, which start first in a surge.
func (d *deployment) replace(count int, isSurge bool) {
	old := d.ids[:count]
	if !isSurge {
		d.stop(old)
	}
	d.ids = slices.Concat(d.ids[count:], d.add(count))
	if isSurge {
		d.stop(old)
	}
	newest := d.process(d.ids[len(d.ids)-1])
	must(d.t, newest.Call("Member.WaitSafeToDiscard", Question{old, testenv.Deadline()}, nil))
	for _, id := range old {
		must(d.t, os.RemoveAll(filepath.Join(d.dir, id)))
	}
}

// add starts some hosts, and waits until they are ready.
func (d *deployment) add(count int) (ids []string) {
	for range count {
		ids = append(ids, fmt.Sprint("n", d.hosts))
		d.hosts++
	}
	d.start(ids...)
	for _, id := range ids {
		for deadline := testenv.Deadline(); !d.status(id).IsReady; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				d.t.Fatalf("%s does not become ready", id)
			}
		}
		d.mu.Lock()
		d.backends = append(d.backends, &backend{id: id})
		d.mu.Unlock()
	}
	return ids
}

// stop stops some hosts at once. They get requests until their drain is complete.
func (d *deployment) stop(ids []string) {
	d.note("stop", ids)
	deadline, problems := testenv.Deadline(), make([]error, len(ids))
	var stops sync.WaitGroup
	for i, id := range ids {
		stops.Go(func() {
			drained := d.process(id).Call("Member.Drain", deadline, nil)
			d.removeBackend(id).requests.Wait()
			problems[i] = errors.Join(drained, d.process(id).Call("Member.Leave", deadline, nil))
		})
	}
	stops.Wait()
	must(d.t, errors.Join(problems...))
	d.kill(ids...)
}

func (d *deployment) removeBackend(id string) *backend {
	d.mu.Lock()
	defer d.mu.Unlock()
	at := slices.IndexFunc(d.backends, func(b *backend) bool { return b.id == id })
	removed := d.backends[at]
	d.backends = slices.Delete(d.backends, at, at+1)
	return removed
}

func (d *deployment) send(client int, kind shardedtest.Kind, key string) {
	d.mu.Lock()
	b := d.backends[client%len(d.backends)]
	b.requests.Add(1)
	d.mu.Unlock()
	defer b.requests.Done()
	err := d.do(b.id, kind, key)
	if err != nil {
		d.t.Errorf("%.3fs: the %v of %s at %s has failed: %v", d.history.Now().Seconds(), kind, key, b.id, err)
	}
}
