//go:build linux

package serftrial

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
)

const (
	// MaxSize is the greatest number of members.
	MaxSize = 240
	// joinBatch is the number of members that join at once. One by one, each join would cause a round
	// of gossip of its own. All at once, they would overload a machine with few cores.
	joinBatch = 8
	// port is below the range of ephemeral ports, so nothing takes it while its member is down.
	port = 17946
	// countsPrefix begins the line in which the bridge logs how many members run in each mode.
	countsPrefix = "[INFO] memberlist: hearsay: members: "
)

// networks counts the clusters of this process. Each has 127.x.y.0/24 for itself.
var networks atomic.Uint32

// Cluster is a set of processes. It is not safe for concurrent use.
type Cluster struct {
	// Members has the latest process of each member, and History all processes in the order of
	// their start.
	Members, History []*Process
	// Key is the only key of the processes that start from now on.
	Key string

	programs Programs
	network  uint8
	hosts    int
}

// NewKey returns a random key in the form that serf takes.
func NewKey() string {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key)
}

// NewCluster returns a cluster without members. The caller must close it.
func NewCluster(programs Programs) *Cluster {
	return &Cluster{Key: NewKey(), programs: programs, network: uint8(networks.Add(1))}
}

// newAddress returns a loopback address that no member has had.
func (c *Cluster) newAddress() string {
	c.hosts++
	return fmt.Sprintf("127.%d.%d.%d:%d", 1+os.Getpid()%254, c.network, c.hosts, port)
}

// Fill starts a member for each mode in an empty cluster, and returns when it passes [Cluster.Check].
func (c *Cluster) Fill(modes []Mode) error {
	for batch := range slices.Chunk(modes, joinBatch) {
		if err := c.add(batch); err != nil {
			return err
		}
	}
	return nil
}

// add lets new members join the first one at once.
func (c *Cluster) add(modes []Mode) error {
	first := max(len(c.Members), 1)
	for _, mode := range modes {
		c.Members = append(c.Members, nil)
		if err := c.start(len(c.Members)-1, mode, c.newAddress()); err != nil {
			return err
		}
	}
	seed, failures := c.Members[0], make([]error, len(modes))
	seed.Joined = seed.Started
	var joining sync.WaitGroup
	for i, p := range c.Members[first:] {
		joining.Go(func() { _, failures[i] = p.join(seed) })
	}
	joining.Wait()
	if err := errors.Join(failures...); err != nil {
		return err
	}
	return c.Settle()
}

// Settle returns when the cluster passes [Cluster.Check]. A member that fails the check for three
// seconds joins another one again: memberlist's gossip can miss a member, and its periodic exchange
// of state would take minutes to repair that. Further joins back off, because serf broadcasts each
// of them to a cluster that may be overloaded.
func (c *Cluster) Settle() error {
	began := time.Now()
	rejoined := map[*Process]time.Duration{} // since began
	return Eventually(func() error {
		for _, p := range c.Members {
			if err := c.checkMember(p); err != nil {
				if time.Since(began) > max(3*time.Second, 3*rejoined[p]) {
					c.rejoin(p)
					rejoined[p] = time.Since(began)
				}
				return err
			}
		}
		return nil
	})
}

// rejoin lets a member join another one. The next check shows the result.
func (c *Cluster) rejoin(p *Process) {
	other := c.Members[0]
	if p == other {
		other = c.Members[len(c.Members)-1]
	}
	p.Do(control.Join, other.Address)
}

// Restart starts a new process for the member with an index, whose last process has stopped, and lets
// it join through the member with the index seed. It returns the time that Join took.
func (c *Cluster) Restart(index int, mode Mode, seed int) (time.Duration, error) {
	if err := c.start(index, mode, c.Members[index].Address); err != nil {
		return 0, err
	}
	return c.Members[index].join(c.Members[seed])
}

func (c *Cluster) start(index int, mode Mode, address string) error {
	p := &Process{Name: fmt.Sprintf("node-%03d", index), Address: address, Mode: mode}
	if err := p.start(c.programs[mode], c.Key); err != nil {
		return err
	}
	c.Members[index], c.History = p, append(c.History, p)
	return nil
}

// Check returns nil if each member shows all members as alive, and each member on the bridge has
// last logged the true number of members in each mode. The manual asks for this before each step.
func (c *Cluster) Check() error {
	for _, p := range c.Members {
		if err := c.checkMember(p); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) checkMember(p *Process) error {
	alive, err := p.Do(control.CountAlive, "")
	if err != nil {
		return err
	}
	if int(alive.Number) != len(c.Members) {
		return fmt.Errorf("%v shows %d of %d members as alive%s", p, alive.Number, len(c.Members), alive.Member)
	}
	count := map[Mode]int{}
	for _, other := range c.Members {
		count[other.Mode]++
	}
	want := fmt.Sprintf("%s%d plain, %d both, %d alone, 0 without memberlist; 0 unknown to memberlist",
		countsPrefix, count[Plain], count[Both], count[Alone])
	if got := lastCounts(p); p.Mode != Plain && got != want {
		return fmt.Errorf("%v has last logged %q, want %q", p, got, want)
	}
	return nil
}

func lastCounts(p *Process) string {
	for _, report := range slices.Backward(p.Reports()) {
		if strings.HasPrefix(report.Text, countsPrefix) {
			return report.Text
		}
	}
	return ""
}

// Close kills the processes that still run. It fails if one of them has ended by itself.
func (c *Cluster) Close() (err error) {
	for _, p := range c.History {
		if p.Stopped == 0 {
			err = errors.Join(err, p.Kill())
		}
	}
	return err
}

// WriteLog writes the starts, the stops and the logs of all processes, in the order of time.
func (c *Cluster) WriteLog(to io.Writer) error {
	type line struct {
		at   int64
		by   *Process
		text string
	}
	var lines []line
	for _, p := range c.History {
		stop := "is killed"
		if p.HasLeft {
			stop = "begins to leave"
		}
		lines = append(lines, line{p.Started, p, "starts at " + p.Address}, line{p.Joined, p, "has joined"}, line{p.Stopped, p, stop})
		for _, report := range p.Reports() {
			if report.Kind == control.Logged {
				lines = append(lines, line{report.At, p, report.Text})
			}
		}
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	for _, l := range lines {
		if _, err := fmt.Fprintln(to, clock(l.at), l.by, l.text); err != nil {
			return err
		}
	}
	return nil
}

func clock(at int64) string { return time.Unix(0, at).Format("15:04:05.000") }

// Eventually calls try until it returns nil. After [Hung] it returns the last error.
func Eventually(try func() error) error {
	for deadline := time.Now().Add(Hung); ; time.Sleep(250 * time.Millisecond) {
		err := try()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v: %w", Hung, err)
		}
	}
}
