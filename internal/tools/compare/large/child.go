//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// child is the process of the real node. It reads orders and answers each with a report, both as JSON.
type child struct {
	*process.Process
	reports *json.Decoder
}

func startChild(ctx context.Context, p nodePlan) (*child, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	planned, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, program, "-node", string(planned))
	cmd.Stderr = os.Stderr
	node, err := process.StartPiped(cmd)
	if err != nil {
		return nil, err
	}
	return &child{node, json.NewDecoder(node.Output)}, nil
}

func (c *child) ask(o order) (r report, err error) {
	if err = json.NewEncoder(c.Input).Encode(o); err == nil {
		err = c.reports.Decode(&r)
	}
	if err != nil {
		return r, fmt.Errorf("the process of the node has ended during the order %q: %w", o.Action, err)
	}
	return r, nil
}

func (c *child) stop() {
	_ = c.Input.Close()
	_ = c.Wait() // it has printed its error
	_ = c.Output.Close()
}
