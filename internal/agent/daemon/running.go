package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// Running is what the parts have of an agent whose node runs.
type Running struct {
	Node *hearsay.Node
	Log  *slog.Logger
	// AdminAddress is where the admin API listens, in the form of -admin.
	AdminAddress string
	// Admin configures the admin API. Parts may change it in start.
	Admin *admin.Config
	// Quorum is nil unless the agent takes part in the quorum.
	Quorum *quorum.Group

	// ProgramGrace is the time between SIGTERM and SIGKILL.
	ProgramGrace time.Duration
	// Dial connects to a service.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// name is Kind.Name.
	name    string
	started []Part
	// profile is what a check learns of the daemon. A reload replaces it.
	profile atomic.Pointer[profile]

	// mu orders reloads and stops.
	mu         sync.Mutex
	isStopping bool
	// stopFailure is the first error of a stop.
	stopFailure error
}

// startParts starts parts until one fails.
func (r *Running) startParts(ctx context.Context, parts []Part) error {
	for _, part := range parts {
		if err := part.Start(ctx, r); err != nil {
			return err
		}
		r.started = append(r.started, part)
	}
	return nil
}

// UnlessStopped applies a reload to the parts.
func (r *Running) UnlessStopped(steps []func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isStopping {
		for _, step := range steps {
			step()
		}
	}
}

// closeParts ends the parts after the end of the node, the last one first.
func (r *Running) closeParts(timeout time.Duration) {
	r.quiesce() // the node may have ended without a stop
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, part := range slices.Backward(r.started) {
		if closer, ok := part.(closingPart); ok {
			closer.Close(ctx)
		}
	}
}

// serveUntilEnd runs the servers until the node has ended. It stops the agent when ctx ends or a server fails.
func (r *Running) serveUntilEnd(ctx context.Context, servers []Server) error {
	joined := make(chan error, 1)
	go func() { joined <- r.Node.WaitJoined(context.Background()) }() // returns when the node has joined or ended
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	served := make(chan error, 1)
	go func() { served <- r.serve(serving, servers) }()

	interrupted := ctx.Done()
	var failure error
	for isRunning := true; isRunning; {
		select {
		case <-r.Node.Done():
			isRunning = false
		case err := <-joined:
			if err == nil {
				r.Log.Info(r.name+" joined", "node", r.Node.ID(), "members", r.Node.View().Len())
			}
		case <-interrupted:
			interrupted = nil
			_ = r.stop(context.Cause(ctx), r.Admin.LeaveTimeout) // the outcome has the error
		case failure = <-served:
			served = nil
			_ = r.stop(failure, r.Admin.LeaveTimeout)
		}
	}
	stopServing()
	if served != nil {
		<-served
	}
	return errors.Join(failure, r.outcome())
}
