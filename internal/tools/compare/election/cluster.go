//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// patience is the time after which a cluster counts as hung.
const patience = 2 * time.Minute

// cluster is three hosts of one system. They share the loopback interface of a network namespace.
type cluster struct {
	system system
	dir    string
	// anchor is a process that only keeps the namespace.
	anchor    *process.Process
	hosts     []*host
	processes []*process.Process
	// holdings has the times at which contenders have got the lock.
	holdings chan time.Time
}

type host struct {
	// server is nil with hearsay.
	server, contender *process.Process
	roles             chan role
}

// withClusters starts a cluster for each element, and calls use when all work.
func withClusters(ctx context.Context, of []system, use func([]*cluster) error) error {
	var all []*cluster
	for _, s := range of {
		c := &cluster{system: s, holdings: make(chan time.Time, hostCount)}
		defer c.remove()
		if err := c.start(); err != nil {
			return err
		}
		all = append(all, c)
	}
	for _, c := range all {
		if _, err := c.raftLeader(ctx); err != nil {
			return c.explain(err)
		}
	}
	return use(all)
}

func (c *cluster) start() (err error) {
	if c.dir, err = os.MkdirTemp("", "election"); err != nil {
		return err
	}
	if err := udp.WriteKeyFile(filepath.Join(c.dir, keyFile), udp.NewKey()); err != nil {
		return err
	}
	if err := c.createNamespace(); err != nil {
		return c.explain(fmt.Errorf("cannot create a network namespace, which needs iproute2, and may need root: %w", err))
	}
	for number := range hostCount {
		if err := c.startHost(number); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) createNamespace() (err error) {
	c.anchor, err = c.launch(exec.Command("unshare", "--net", "--map-root-user", "sh", "-ec", "ip link set lo up; echo; exec sleep infinity"))
	if err != nil {
		return err
	}
	_, err = c.anchor.Output.Read(make([]byte, 1))
	return err
}

func (c *cluster) startHost(number int) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	h := &host{roles: make(chan role, 1)}
	c.hosts = append(c.hosts, h)
	contender := c.command(number, self, "-contender", string(c.system), "-host", fmt.Sprint(number))
	if err := os.Mkdir(contender.Dir, 0o700); err != nil {
		return err
	}
	if c.system == systemEtcd {
		if h.server, err = c.launch(c.command(number, etcdCommand(number)...)); err != nil {
			return err
		}
	}
	if h.contender, err = c.launch(contender); err != nil {
		return err
	}
	go c.read(h, h.contender.Output)
	return nil
}

// command returns a command that runs in the namespace, and in the folder of a host.
func (c *cluster) command(host int, args ...string) *exec.Cmd {
	enter := []string{"--target", fmt.Sprint(c.anchor.PID()), "--net", "--user", "--preserve-credentials"}
	cmd := exec.Command("nsenter", append(enter, args...)...)
	cmd.Dir = filepath.Join(c.dir, hostName(host))
	return cmd
}

func (c *cluster) logFile() string { return filepath.Join(c.dir, "log") }

// launch starts a process that ends with the cluster.
func (c *cluster) launch(cmd *exec.Cmd) (*process.Process, error) {
	log, err := os.OpenFile(c.logFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd.Stderr = log
	cmd.Env = []string{"PATH=" + os.Getenv("PATH") + ":/usr/sbin:/sbin"} // etcd reads settings from its environment
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p, err := process.StartPiped(cmd)
	if err != nil {
		return nil, err
	}
	c.processes = append(c.processes, p)
	return p, nil
}

func (c *cluster) remove() {
	for _, p := range c.processes {
		p.Kill()
	}
	_ = os.RemoveAll(c.dir)
}

// explain adds the end of the log to an error, which may be nil.
func (c *cluster) explain(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	log, _ := os.ReadFile(c.logFile())
	return fmt.Errorf("%s: %w\n%s", c.system, err, log[max(0, len(log)-2000):])
}

func (c *cluster) read(h *host, answers io.Reader) {
	for lines := bufio.NewScanner(answers); lines.Scan(); {
		if at, err := strconv.ParseInt(strings.TrimPrefix(lines.Text(), holdsPrefix), 10, 64); err == nil {
			c.holdings <- time.Unix(0, at)
		} else {
			h.roles <- role(lines.Text())
		}
	}
}

// raftLeader waits until all hosts work, and returns the number of the one that leads Raft.
func (c *cluster) raftLeader(ctx context.Context) (int, error) {
	for began := time.Now(); time.Since(began) < patience; time.Sleep(200 * time.Millisecond) {
		var roles []role
		for _, h := range c.hosts {
			if err := h.tell(commandRole); err != nil {
				return 0, err
			}
			answer, err := receive(ctx, h.roles, "answer")
			if err != nil {
				return 0, err
			}
			roles = append(roles, answer)
		}
		if leader := slices.Index(roles, roleLeader); leader >= 0 && !slices.Contains(roles, roleUnready) {
			return leader, nil
		}
	}
	return 0, fmt.Errorf("no Raft leader within %v", patience)
}

// elect gives one host the lock, and lets the others wait for it. It returns the time of the grant.
func (c *cluster) elect(ctx context.Context, holder *host) (time.Time, error) {
	if err := holder.tell(commandLead); err != nil {
		return time.Time{}, err
	}
	grantedAt, err := receive(ctx, c.holdings, "first holder")
	for _, h := range c.hosts {
		if h != holder && err == nil {
			err = h.tell(commandLead)
		}
	}
	return grantedAt, err
}

func (h *host) tell(command string) error {
	_, err := fmt.Fprintln(h.contender.Input, command)
	return err
}

func (h *host) crash() error {
	if h.server == nil {
		return h.contender.Signal(os.Kill)
	}
	return errors.Join(h.contender.Signal(os.Kill), h.server.Signal(os.Kill))
}

// stop stops the application. etcd's member keeps running, which can only help its successor.
func (h *host) stop() error { return h.contender.Signal(syscall.SIGTERM) }

func receive[T any](ctx context.Context, from <-chan T, what string) (value T, err error) {
	select {
	case value = <-from:
		return value, nil
	case <-ctx.Done():
		return value, ctx.Err()
	case <-time.After(patience):
		return value, fmt.Errorf("no %s within %v", what, patience)
	}
}
