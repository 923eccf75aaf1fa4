package sharded

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/legacy"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Open is Start for a real node to which the replica of package placement is attached. Without Config.Logger, it logs
// to slog.Default.
//
// Deprecated: Use Start, which also accepts a simulated node.
func Open(node *hearsay.Node, replica *placement.Replica, config Config, store Store) (*Service, error) {
	if _, err := hearsay.Roster(context.Background(), node, replica); err != nil {
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	config.Logger = cmp.Or(config.Logger, slog.Default())
	return Start(node, config, store)
}

// Node is the part of a node that New uses.
//
// Deprecated: Use hearsay.AnyNode.
type Node interface {
	placement.Node
	// SetHealth publishes the health of the application.
	SetHealth(hearsay.Health) error
	// Contact reports whether the node can rely on its view.
	Contact() hearsay.Contact
	// Now returns the time of the clock.
	Now() time.Time
	// Go calls a function that waits.
	Go(do func())
	// Await waits until a condition is true. It returns the cause of ctx if that is done first, and an
	// error that matches hearsay.ErrClosed after the end of the node.
	Await(ctx context.Context, condition func() bool) error
	// WithTimeout is context.WithTimeout.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
}

// New opens a service over a placement that is open on a node. Without Config.Logger, it logs to slog.Default. On a
// simulated node, the simulated network replaces a Transport of Config.Client that is nil or an *http.Transport.
//
// Deprecated: Use Start, which accepts real and simulated nodes.
func New(node Node, shards *placement.Shards, config Config, store Store) (*Service, error) {
	adapted := legacy.Adapt(node)
	simulated, ok := legacy.Client[*http.Client](node)
	if ok && hearsay.RuntimeOf(adapted).Simulated() && opensSockets(config.Client) {
		client := *cmp.Or(config.Client, simulated)
		client.Transport = simulated.Transport
		config.Client = &client
	}
	config.Logger = cmp.Or(config.Logger, slog.Default())
	config.Placement.Shards = shards.Table().Shards()
	s, err := newService(adapted, config, store, nil)
	if err != nil {
		return nil, err
	}
	if err := s.open(shards); err != nil {
		return nil, err
	}
	return s, nil
}
