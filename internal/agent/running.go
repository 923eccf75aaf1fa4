package agent

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// runningAgent is what the parts have of an agent whose node runs.
type runningAgent struct {
	node *hearsay.Node
	log  *slog.Logger
	// adminAddress is where the admin API listens, in the form of -admin.
	adminAddress string
	// admin configures the admin API. Parts may change it in start.
	admin *admin.Config
	// group is nil unless the agent takes part in the quorum.
	group *quorum.Group

	// programGrace is the time between SIGTERM and SIGKILL.
	programGrace time.Duration
	// dial connects to a service.
	dial func(ctx context.Context, network, address string) (net.Conn, error)

	// started are the parts that have started.
	started []agentPart

	// mu orders reloads and stops.
	mu         sync.Mutex
	isStopping bool
	// stopFailure is the first error of a stop.
	stopFailure error
}

// programs configures a runner for a number of programs at a time.
func (r *runningAgent) programs(limit int) program.Config {
	return program.Config{Limit: limit, Node: r.node.ID(), Admin: r.adminAddress, Grace: r.programGrace}
}

// startParts starts parts until one fails.
func (r *runningAgent) startParts(ctx context.Context, parts []agentPart) error {
	for _, part := range parts {
		if err := part.start(ctx, r); err != nil {
			return err
		}
		r.started = append(r.started, part)
	}
	return nil
}

// unlessStopped applies a reload to the parts.
func (r *runningAgent) unlessStopped(steps []func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isStopping {
		for _, step := range steps {
			step()
		}
	}
}

// closeParts ends the parts after the end of the node, the last one first.
func (r *runningAgent) closeParts(timeout time.Duration) {
	r.quiesce() // the node may have ended without a stop
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, part := range slices.Backward(r.started) {
		if closer, ok := part.(closingPart); ok {
			closer.close(ctx)
		}
	}
}

// serveUntilEnd runs the servers until the node has ended. It stops the agent when ctx ends or a server fails.
func (r *runningAgent) serveUntilEnd(ctx context.Context, servers []server) error {
	joined := make(chan error, 1)
	go func() { joined <- r.node.WaitJoined(context.Background()) }() // returns when the node has joined or ended
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	served := make(chan error, 1)
	go func() { served <- r.serve(serving, servers) }()

	interrupted := ctx.Done()
	var failure error
	for isRunning := true; isRunning; {
		select {
		case <-r.node.Done():
			isRunning = false
		case err := <-joined:
			if err == nil {
				r.log.Info("agent joined", "node", r.node.ID(), "members", r.node.View().Len())
			}
		case <-interrupted:
			interrupted = nil
			_ = r.stop(context.Cause(ctx), r.admin.LeaveTimeout) // the outcome has the error
		case failure = <-served:
			served = nil
			_ = r.stop(failure, r.admin.LeaveTimeout)
		}
	}
	stopServing()
	if served != nil {
		<-served
	}
	return errors.Join(failure, r.outcome())
}
