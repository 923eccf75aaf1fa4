package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// patience is the time after which a step counts as hung.
const patience = 2 * time.Minute

// script is the handler. The time of its file is that of its start.
const script = "#!/bin/sh\n: >> \"$1\"\n"

// cluster is the agents of one product.
type cluster struct {
	product
	binary    string
	agents    []agent
	processes []*process.Process
	// first and last have, for each change, the time until the first and the last handler has started.
	first, last []time.Duration
}

// start builds the product in a folder, starts the agents, and waits until each one shows all.
func (c *cluster) start(ctx context.Context, dir string, agents int) error {
	c.binary = filepath.Join(dir, c.name)
	if err := process.Build(c.module, c.binary, c.command); err != nil {
		return err
	}
	handler := c.binary + ".sh"
	if err := os.WriteFile(handler, []byte(script), 0o700); err != nil {
		return err
	}
	for i := range agents {
		a := agent{id: fmt.Sprintf("agent-%03d", i), mark: fmt.Sprint(c.binary, "-", i)}
		for _, address := range []*string{&a.gossip, &a.control} {
			port, err := process.ReservePortUntilExit()
			if err != nil {
				return err
			}
			*address = "127.0.0.1:" + port
		}
		c.agents = append(c.agents, a)
		p, err := process.Start(exec.Command(c.binary, c.product.start(a, c.agents[0].gossip, fmt.Sprintf("'%s' '%s'", handler, a.mark))...))
		if err != nil {
			return err
		}
		c.processes = append(c.processes, p)
		if err := c.awaitMembers(ctx, a); err != nil {
			return err
		}
	}
	for _, a := range c.agents {
		if err := c.awaitMembers(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) awaitMembers(ctx context.Context, a agent) error {
	return await(ctx, func() error {
		listed, err := output(ctx, c.binary, c.members(a))
		for _, other := range c.agents {
			if err == nil && !bytes.Contains(listed, []byte(other.id)) {
				err = fmt.Errorf("%s does not show %s", a.id, other.id)
			}
		}
		return err
	})
}

// measure changes the label of one agent, and notes when the handlers of all have started.
func (c *cluster) measure(ctx context.Context, round int) error {
	for _, a := range c.agents {
		if err := os.Remove(a.mark); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	began := time.Now()
	if _, err := output(ctx, c.binary, c.label(c.agents[round%len(c.agents)], round+1)); err != nil {
		return err
	}
	var times []time.Duration
	for _, a := range c.agents {
		if err := await(ctx, func() error {
			mark, err := os.Stat(a.mark)
			if err != nil {
				return fmt.Errorf("the handler of %s has not started: %w", a.id, err)
			}
			times = append(times, mark.ModTime().Sub(began))
			return nil
		}); err != nil {
			return err
		}
	}
	c.first, c.last = append(c.first, slices.Min(times)), append(c.last, slices.Max(times))
	return nil
}

func (c *cluster) close() {
	for _, p := range c.processes {
		p.Kill()
	}
}

// await repeats a check until it passes.
func await(ctx context.Context, check func() error) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		if err := check(); err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

func output(ctx context.Context, program string, args []string) ([]byte, error) {
	printed, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s %q: %w\n%s", program, args, err, printed)
	}
	return printed, nil
}
