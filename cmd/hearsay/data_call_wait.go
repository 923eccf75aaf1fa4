package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// A call without -timeout asks its node in each nodeWatchInterval whether it still works, and gives up after
// maxNodeSilences questions in a row without an answer.
const (
	nodeWatchInterval = 10 * time.Second
	maxNodeSilences   = 2
)

// beginWait returns the context and the timeout of the call itself. limited is the context of the steps before it.
//
// With -timeout, the call ends shortly before the command, so that the node can name the members that have not answered.
// Without it, the call has no deadline: the node watches the members, and the command watches the node.
func (c *call) beginWait(limited context.Context) (_ context.Context, timeout time.Duration, end func()) {
	if c.command.Flags().Changed("timeout") {
		deadline, _ := limited.Deadline()
		return limited, max(time.Until(deadline)-min(c.timeout/10, maxAnswerMargin), 1), func() {}
	}
	ctx, cancel := context.WithCancelCause(c.command.Context())
	var watching sync.WaitGroup
	watching.Go(func() { cancel(c.watchNode(ctx)) })
	return ctx, 0, func() {
		cancel(nil)
		watching.Wait()
		if c.command.Context().Err() != nil {
			c.command.PrintErrln("handlers that have begun may run on; each agent logs the result")
		}
	}
}

// watchNode returns when ctx ends, or the node has stopped answering. It says once whom the call waits for.
func (c *call) watchNode(ctx context.Context) error {
	var note sync.Once
	ticks := time.Tick(nodeWatchInterval)
	for silences := 0; silences < maxNodeSilences; {
		select {
		case <-ticks:
		case <-ctx.Done():
			return nil
		}
		awaited, err := c.awaitedMembers(ctx)
		silences++
		if err == nil {
			silences = 0
		}
		if len(awaited) > 0 {
			note.Do(func() { c.command.PrintErrf("waiting for %s\n", someWords(awaited)) })
		}
	}
	return errors.New("the local node has stopped answering")
}

// awaitedMembers returns the members for which calls of the method wait.
func (c *call) awaitedMembers(ctx context.Context) (ids []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, nodeWatchInterval)
	defer cancel()
	open, err := c.node.OpenCalls(ctx)
	for _, o := range open {
		if o.Method == c.method {
			ids = append(ids, o.Waiting...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), err
}
