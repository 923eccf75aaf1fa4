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
	// MaxSize is the greatest number of members. It leaves some addresses for members that move.
	MaxSize = 240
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

// NewAddress returns a loopback address that no member has had.
func (c *Cluster) NewAddress() string {
	c.hosts++
	return fmt.Sprintf("127.%d.%d.%d:%d", 1+os.Getpid()%254, c.network, c.hosts, port)
}

// Fill starts a member for each mode in an empty cluster, and returns when it passes [Cluster.Check].
// All join the first one at once, so that one packet carries the news of many joins.
func (c *Cluster) Fill(modes []Mode) error {
	c.Members = make([]*Process, len(modes))
	for index, mode := range modes {
		if err := c.start(index, mode, c.NewAddress()); err != nil {
			return err
		}
	}
	seed, failures := c.Members[0], make([]error, len(modes))
	seed.Joined = time.Now().UnixNano()
	var joining sync.WaitGroup
	for i, p := range c.Members[1:] {
		joining.Go(func() { _, failures[i] = p.join(seed) })
	}
	joining.Wait()
	if err := errors.Join(failures...); err != nil {
		return err
	}
	// The gossip about so many joins can miss a member, and memberlist's periodic exchange of state
	// would take minutes to repair that.
	for _, p := range c.Members[1:] {
		if c.checkAlive(p) != nil {
			if _, err := p.Do(control.Join, seed.Address); err != nil {
				return err
			}
		}
	}
	return Eventually(c.Check)
}

// Restart starts a new process for the member with an index, whose last process has stopped, and lets
// it join through the member with the index seed. It returns the time that Join took.
func (c *Cluster) Restart(index int, mode Mode, address string, seed int) (time.Duration, error) {
	if err := c.start(index, mode, address); err != nil {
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
	count := map[Mode]int{}
	for _, p := range c.Members {
		count[p.Mode]++
	}
	want := fmt.Sprintf("%s%d plain, %d both, %d alone, 0 without memberlist; 0 unknown to memberlist",
		countsPrefix, count[Plain], count[Both], count[Alone])
	for _, p := range c.Members {
		if err := c.checkAlive(p); err != nil {
			return err
		}
		if got := lastCounts(p); p.Mode != Plain && got != want {
			return fmt.Errorf("%v has last logged %q, want %q", p, got, want)
		}
	}
	return nil
}

func (c *Cluster) checkAlive(p *Process) error {
	alive, err := p.Do(control.CountAlive, "")
	if err == nil && int(alive.Number) != len(c.Members) {
		err = fmt.Errorf("%v shows %d of %d members as alive", p, alive.Number, len(c.Members))
	}
	return err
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
