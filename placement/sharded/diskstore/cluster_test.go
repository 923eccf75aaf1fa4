//go:build unix

package diskstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/rpc"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// cluster is a map with three replicas in real processes, under load. Its history has no excuses.
type cluster struct {
	t         *testing.T
	dir       string
	transport string
	ca        *devca.Authority
	ids       []string
	random    *rand.Rand
	// keys has one key of each shard.
	keys     []string
	history  shardedtest.History
	stopLoad func()
	// changedAt is when the last kill or start began, and slowest the longest recovery.
	changedAt, slowest time.Duration
	// hasFullSizeLogs and commitDelay are the settings for the next starts.
	hasFullSizeLogs bool
	commitDelay     time.Duration

	mu      sync.Mutex
	running map[string]*child
}

type child struct {
	*process.Process
	*rpc.Client
}

// startCluster returns a settled cluster, whose clients rest for up to a time between their operations.
func startCluster(t *testing.T, members, shards int, rest time.Duration) *cluster {
	c := newCluster(t, "udp", members, shards)
	c.start(c.ids...)
	c.startLoad(rest, func(client int, kind shardedtest.Kind, key string) {
		_ = c.do(c.ids[client%len(c.ids)], kind, key) // the history has the error
	})
	c.settle()
	return c
}

func newCluster(t *testing.T, transport string, members, shards int) *cluster {
	c := &cluster{t: t, transport: transport, dir: t.TempDir(), running: map[string]*child{}, random: rand.New(rand.NewPCG(testenv.Seed(1), uint64(members)))}
	for i := range members {
		c.ids = append(c.ids, fmt.Sprint("n", i))
	}
	for i := 0; len(c.keys) < shards; i++ {
		if key := fmt.Sprint("key-", i); placement.ShardOf([]byte(key), shards) == len(c.keys) {
			c.keys = append(c.keys, key)
		}
	}
	must(t, udp.WriteKeyFile(filepath.Join(c.dir, "keys"), udp.NewKey()))
	var err error
	c.ca, err = devca.New("texts", devca.Options{})
	must(t, err)
	must(t, c.ca.Write(c.dir, false))
	return c
}

func (c *cluster) process(id string) *child {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running[id]
}

func (c *cluster) status(id string) (status Status) {
	if err := c.process(id).Call("Member.Status", struct{}{}, &status); err != nil {
		c.t.Fatalf("%s has ended: %v", id, err)
	}
	return status
}

func (c *cluster) note(change string, ids []string) {
	c.changedAt = c.history.Now()
	c.t.Logf("%s %.3fs %s %v", time.Now().Format(time.TimeOnly), c.changedAt.Seconds(), change, ids)
}

// start starts members on new ports. Their seeds are those that run.
func (c *cluster) start(ids ...string) {
	c.note("start", ids)
	for _, id := range ids {
		pair, err := c.ca.Issue(id, devca.Options{})
		must(c.t, err)
		must(c.t, pair.Write(c.dir, true))
		s := settings{ID: id, Transport: c.transport, Dir: filepath.Join(c.dir, id), Members: len(c.ids), Shards: len(c.keys)}
		s.HasFullSizeLogs = c.hasFullSizeLogs
		s.CommitDelay = c.commitDelay
		for other := range c.running {
			s.Seeds = append(s.Seeds, c.status(other).Address)
		}
		p := startProcess(c.t, s)
		c.mu.Lock()
		c.running[id] = p
		c.mu.Unlock()
	}
}

func startProcess(t *testing.T, s settings) *child {
	text, err := json.Marshal(s)
	must(t, err)
	cmd := process.Self(memberVariable + "=" + string(text))
	cmd.Env = append(cmd.Env, "GORACE=halt_on_error=1")
	p := process.StartPipedIn(t, s.ID, cmd)
	return &child{p, rpc.NewClient(pipes{p.Output, p.Input})}
}

// kill kills members at the same moment.
func (c *cluster) kill(ids ...string) {
	c.note("kill", ids)
	victims := map[string]*child{}
	c.mu.Lock()
	for _, id := range ids {
		if p := c.running[id]; p != nil {
			_ = p.Signal(os.Kill) // the exit code tells if it has ended before
			victims[id] = p
			delete(c.running, id)
		}
	}
	c.mu.Unlock()
	for id, p := range victims {
		p.Kill()
		if p.ExitCode() >= 0 {
			c.t.Errorf("%s has ended by itself: %v", id, p.Wait())
		}
	}
}

func (c *cluster) pause() { time.Sleep(time.Duration(c.random.Int64N(int64(5 * time.Second)))) }

func (c *cluster) startLoad(rest time.Duration, send func(client int, kind shardedtest.Kind, key string)) {
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	c.stopLoad = func() { cancel(); clients.Wait() }
	c.t.Cleanup(c.stopLoad)
	kinds := []shardedtest.Kind{shardedtest.Read, shardedtest.Read, shardedtest.Append, shardedtest.Append, shardedtest.Put, shardedtest.Delete}
	for i := range 3 * len(c.ids) {
		random := rand.New(rand.NewPCG(c.random.Uint64(), 0))
		clients.Go(func() {
			for ctx.Err() == nil {
				key := c.keys[random.IntN(1+random.IntN(len(c.keys)))]
				send(i, kinds[random.IntN(len(kinds))], key)
				time.Sleep(time.Duration(random.Int64N(int64(rest))))
			}
		})
	}
}

func (c *cluster) do(id string, kind shardedtest.Kind, key string) error {
	p := c.process(id)
	if p == nil {
		return errors.New("the member does not run")
	}
	return c.history.Do(id, kind, key, func(op shardedtest.Operation) (string, error) {
		var result Result
		if err := p.Call("Member.Do", op, &result); err != nil || result.Refusal == "" {
			return result.Value, err
		}
		return "", fmt.Errorf("%w: %s", hearsay.ErrNotCalled, result.Refusal)
	})
}

// useAllShards returns when each shard has confirmed a write and then a read.
func (c *cluster) useAllShards() {
	const workers = 16
	deadline, problems := testenv.Deadline(), make([]error, workers)
	var all sync.WaitGroup
	for worker := range workers {
		all.Go(func() {
			for i := worker; i < len(c.keys) && problems[worker] == nil; i += workers {
				problems[worker] = errors.Join(c.insist(shardedtest.Append, i, deadline), c.insist(shardedtest.Read, i, deadline))
			}
		})
	}
	all.Wait()
	must(c.t, errors.Join(problems...))
}

// insist tries an operation on a shard at one running member after the other.
func (c *cluster) insist(kind shardedtest.Kind, shard int, deadline time.Time) error {
	for i := shard; ; i++ {
		id := c.ids[i%len(c.ids)]
		if c.process(id) == nil {
			continue
		}
		if err := c.do(id, kind, c.keys[shard]); err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// awaitService measures the time from the last kill or start until all shards serve.
func (c *cluster) awaitService(situation string) {
	c.useAllShards()
	took := c.history.Now() - c.changedAt
	c.slowest = max(c.slowest, took)
	c.t.Logf("%s: all shards serve after %.1fs", situation, took.Seconds())
}

// settle waits until all members have their shards.
func (c *cluster) settle() {
	deadline := testenv.Deadline()
	for _, id := range c.ids {
		for ; c.status(id).Owners != len(c.ids); time.Sleep(50 * time.Millisecond) {
			if time.Now().After(deadline) {
				c.t.Fatalf("the shards do not settle on %s", id)
			}
		}
	}
	c.useAllShards()
}

func (c *cluster) finish() {
	c.settle()
	c.judge()
}

// judge ends the cluster, and checks its history.
func (c *cluster) judge() {
	c.stopLoad()
	c.kill(c.ids...)
	summary, err := c.history.Check()
	c.t.Logf("%+v", summary)
	must(c.t, err)
}
