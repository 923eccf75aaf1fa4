//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
)

// child is the process of the real node. It reads orders and answers each with a report, both as JSON.
type child struct {
	process *exec.Cmd
	orders  io.WriteCloser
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
	process := exec.CommandContext(ctx, program, "-node", string(planned))
	process.Stderr = os.Stderr
	orders, inErr := process.StdinPipe()
	reports, outErr := process.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	return &child{process, orders, json.NewDecoder(reports)}, process.Start()
}

func (c *child) ask(o order) (r report, err error) {
	if err = json.NewEncoder(c.orders).Encode(o); err == nil {
		err = c.reports.Decode(&r)
	}
	if err != nil {
		return r, fmt.Errorf("the process of the node has ended during the order %q: %w", o.Action, err)
	}
	return r, nil
}

func (c *child) stop() {
	_ = c.orders.Close()
	_ = c.process.Wait() // it has printed its error
}
