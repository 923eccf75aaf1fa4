package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// cluster has the processes of one round.
type cluster struct {
	shape
	// processes includes the server.
	processes []*process.Process
	orders    []*json.Encoder
	reports   []*json.Decoder
	trials    uint32
}

func (c *cluster) start(ctx context.Context, p product) (err error) {
	var address string
	if p == productNATS {
		address, err = c.startServer(ctx)
	}
	for i := 0; i < c.members && err == nil; i++ {
		err = c.startMember(ctx, p, setup{Index: i, Address: address, IsPublisher: i < c.publishers})
		if i == 0 && err == nil {
			err = c.reports[0].Decode(&address)
		}
	}
	for i := 1; i < c.members && err == nil; i++ { // these have started together
		err = c.reports[i].Decode(new(string))
	}
	return err
}

func (c *cluster) startServer(ctx context.Context) (address string, _ error) {
	port, err := process.ReservePortUntilExit()
	if err != nil {
		return "", err
	}
	address = "127.0.0.1:" + port
	server, err := process.Start(exec.CommandContext(ctx, "nats-server", "-a", "127.0.0.1", "-p", port))
	if err != nil {
		return "", err
	}
	c.processes = append(c.processes, server)
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if conn, err := net.Dial("tcp", address); err == nil {
			return address, conn.Close()
		}
	}
	return "", errors.New("nats-server does not listen")
}

// startMember does not wait. When the member has subscribed, it prints the address to which others can connect.
func (c *cluster) startMember(ctx context.Context, p product, s setup) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "-member", string(p))
	cmd.Stderr = os.Stderr
	member, err := process.StartPiped(cmd)
	if err != nil {
		return err
	}
	c.processes = append(c.processes, member)
	c.orders, c.reports = append(c.orders, json.NewEncoder(member.Input)), append(c.reports, json.NewDecoder(member.Output))
	return c.orders[s.Index].Encode(s)
}

func (c *cluster) askAll(o order) ([]report, error) {
	for i, orders := range c.orders {
		if err := orders.Encode(o); err != nil {
			return nil, fmt.Errorf("member %d: %w", i, err)
		}
	}
	all := make([]report, c.members)
	for i, reports := range c.reports {
		if err := reports.Decode(&all[i]); err != nil {
			return nil, fmt.Errorf("member %d: %w", i, err)
		}
	}
	return all, nil
}

// cpu returns the CPU time of all processes, in user mode and in the kernel. Go ends no threads.
func (c *cluster) cpu() (total time.Duration, _ error) {
	for _, p := range c.processes {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.PID()))
		if len(threads) == 0 {
			return 0, errors.New("/proc has no schedstat: use a Linux kernel with CONFIG_SCHED_INFO")
		}
		for _, path := range threads {
			text, err := os.ReadFile(path)
			if err != nil {
				return 0, err
			}
			var used time.Duration
			if _, err := fmt.Sscan(string(text), &used); err != nil {
				return 0, fmt.Errorf("%s: %w", path, err)
			}
			total += used
		}
	}
	return total, nil
}

func (c *cluster) close() {
	for _, p := range c.processes {
		_ = p.Signal(os.Kill) // all at once, so that none reports the end of another
	}
	for _, p := range c.processes {
		p.Kill()
	}
}
