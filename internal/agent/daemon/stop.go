package daemon

import (
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
)

// errLeaveRequested is the reason for a stop by "hearsay leave".
var errLeaveRequested = errors.New("request to the admin API")

// stop drains the node and lets it leave. A signal, a request and a failure all end the agent this way. Several stops may
// run at once, and the shortest timeout then counts.
func (r *Running) stop(reason error, timeout time.Duration) error {
	r.Log.Info(r.name+" leaving", "node", r.Node.ID(), "reason", reason)
	r.quiesce()
	err := stopping.Stop(r.Node, timeout)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopFailure == nil && !errors.Is(err, hearsay.ErrLeft) {
		r.stopFailure = err
	}
	return err
}

// quiesce ends reloads, and keeps the parts from reacting to the agent's own stop.
func (r *Running) quiesce() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isStopping = true
	for _, part := range r.started {
		if part, ok := part.(quiescingPart); ok {
			part.Quiesce()
		}
	}
}

// outcome returns nil if the node has left without a loss. The node and all stops must have ended.
func (r *Running) outcome() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopFailure != nil || errors.Is(r.Node.Err(), hearsay.ErrLeft) {
		return r.stopFailure
	}
	return r.Node.Err()
}
