//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// This file starts, measures and ends the processes of any system.

const (
	replicas = 3
	// clientName is the name of the clients' process.
	clientName = "client"
	// pollInterval is the time between two looks at a cluster for which the parent waits.
	pollInterval = 250 * time.Millisecond
)

// dataset says what a cluster stores at its start.
type dataset struct {
	// isDurable is true if each write is synced to disk.
	isDurable bool
	keys      int
	// bytes is the length of each value.
	bytes int
	// expires is when the keys of hearsay expire, or zero for never.
	expires time.Time
}

// cluster has the processes of one system.
type cluster struct {
	options
	dataset
	// dir has a folder for each process.
	dir string
	// ports has the ports of loopback, by the name of their use.
	ports map[string]string
	// processes has all that should be running.
	processes []*process.Process
	// workers has those of them that run this program.
	workers []*child
	// client is the worker that makes the requests.
	client *child
	// unmeasured is a process whose usage does not count, or nil.
	unmeasured *process.Process
	// ended is what the killed processes have used.
	ended usage
	// profile is the start of the file names of the running CPU profiles, or empty.
	profile string
}

// withCluster calls use with a cluster that has no processes yet, and then removes all that it has started and written.
func withCluster(o options, data dataset, use func(*cluster) error) error {
	dir, err := os.MkdirTemp("", "hearsay-map")
	if err != nil {
		return err
	}
	c := &cluster{options: o, dataset: data, dir: dir, ports: map[string]string{}}
	err = use(c)
	if err != nil && !errors.Is(err, context.Canceled) {
		err = fmt.Errorf("%w%s", err, c.logs())
	}
	c.killAll()
	return errors.Join(err, os.RemoveAll(dir))
}

// logs returns the end of the output of each process.
func (c *cluster) logs() (text string) {
	for _, p := range c.processes {
		if log := strings.TrimSpace(p.Log()); log != "" {
			text += fmt.Sprintf("\n\nprocess %d has printed:\n%s", p.PID(), log[max(0, len(log)-2000):])
		}
	}
	return text
}

func memberName(number int) string { return fmt.Sprint("n", number) }

// address returns the same free address of loopback for each call with a name.
func (c *cluster) address(name string) (address string, err error) {
	if c.ports[name] == "" {
		c.ports[name], err = process.ReservePortUntilExit()
	}
	return "127.0.0.1:" + c.ports[name], err
}

// launch starts a process in its own folder. The process ends at the latest with this one.
func (c *cluster) launch(name string, cmd *exec.Cmd, start func(*exec.Cmd) (*process.Process, error)) (*process.Process, error) {
	cmd.Dir = filepath.Join(c.dir, name)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := os.MkdirAll(cmd.Dir, 0o700); err != nil {
		return nil, err
	}
	p, err := start(cmd)
	if err == nil {
		c.processes = append(c.processes, p)
	}
	return p, err
}

func (c *cluster) startServer(name, program string, args ...string) error {
	_, err := c.launch(name, exec.Command(program, args...), process.Start)
	return err
}

// startWorker starts a worker, and calls its first method.
func (c *cluster) startWorker(ctx context.Context, name, method string, argument any) (*child, error) {
	p, err := c.launch(name, process.Self(workerVariable+"=1"), process.StartPiped)
	if err != nil {
		return nil, err
	}
	w := &child{p, name, rpc.NewClient(pipes{p.Output, p.Input})}
	c.workers = append(c.workers, w)
	if err := c.beginProfile(ctx, w); err != nil {
		return nil, err
	}
	return w, w.call(ctx, method, argument, nil)
}

// kill ends a worker, whose usage still counts.
func (c *cluster) kill(w *child) error {
	used, err := usageOf(w.PID())
	c.ended = c.ended.plus(used)
	w.Kill()
	c.workers = slices.DeleteFunc(c.workers, func(other *child) bool { return other == w })
	c.processes = slices.DeleteFunc(c.processes, func(p *process.Process) bool { return p == w.Process })
	return err
}

func (c *cluster) killAll() {
	for _, p := range c.processes {
		p.Kill()
	}
	c.processes, c.workers, c.client = nil, nil, nil
}

// askAll calls a method on all workers at once, and returns their results.
func askAll[T any](ctx context.Context, workers []*child, method string, argument any) (results []T, err error) {
	results = make([]T, len(workers))
	ended := make(chan error)
	for i, w := range workers {
		go func() { ended <- w.call(ctx, method, argument, &results[i]) }()
	}
	for range workers {
		err = errors.Join(err, <-ended)
	}
	if err != nil {
		return nil, err
	}
	return results, nil
}

// await repeats check until that returns nil. It gives up if a process ends, or after a time that grows with the data.
func (c *cluster) await(ctx context.Context, check func() error) error {
	patience := 6*time.Minute + time.Duration(c.keys)*200*time.Microsecond
	for began := time.Now(); ctx.Err() == nil; time.Sleep(pollInterval) {
		err := check()
		switch {
		case err == nil:
			return nil
		case slices.ContainsFunc(c.processes, (*process.Process).HasEnded):
			return fmt.Errorf("a process has ended: %w", err)
		case time.Since(began) > patience:
			return fmt.Errorf("after %v: %w", patience, err)
		}
	}
	return ctx.Err()
}

func (c *cluster) usage() (usage, error) {
	sum := c.ended
	for _, p := range c.processes {
		if p == c.unmeasured {
			continue
		}
		used, err := usageOf(p.PID())
		if err != nil {
			return usage{}, err
		}
		sum = sum.plus(used)
	}
	return sum, nil
}

// cost is what a cluster has needed for some work.
type cost struct {
	usage
	// took is the time on the clock.
	took time.Duration
	// sent counts the bytes on loopback.
	sent int64
}

// measure returns the cost of some work. name is for its CPU profiles.
func (c *cluster) measure(ctx context.Context, name string, work func() error) (cost, error) {
	if err := c.beginProfiles(ctx, name); err != nil {
		return cost{}, err
	}
	usedBefore, usageErr := c.usage()
	sentBefore, sentErr := loopbackBytes()
	if err := errors.Join(usageErr, sentErr); err != nil {
		return cost{}, err
	}
	limit := watchDevice(c.dir)
	began := time.Now()
	workErr := work()
	took := time.Since(began)
	used, usageErr := c.usage()
	sent, sentErr := loopbackBytes()
	return cost{limit(used.minus(usedBefore)), took, sent - sentBefore}, errors.Join(workErr, usageErr, sentErr, c.endProfiles(ctx))
}

func (c *cluster) beginProfiles(ctx context.Context, name string) (err error) {
	if c.profiles == "" {
		return nil
	}
	c.profile, err = filepath.Abs(filepath.Join(c.profiles, name))
	for _, w := range c.workers {
		err = errors.Join(err, c.beginProfile(ctx, w))
	}
	return err
}

func (c *cluster) beginProfile(ctx context.Context, w *child) error {
	if c.profile == "" {
		return nil
	}
	return w.call(ctx, "BeginProfile", c.profile+"."+w.name+".prof", nil)
}

func (c *cluster) endProfiles(ctx context.Context) error {
	if c.profile == "" {
		return nil
	}
	c.profile = ""
	_, err := askAll[none](ctx, c.workers, "EndProfile", none{})
	return err
}
