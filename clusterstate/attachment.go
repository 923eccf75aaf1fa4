package clusterstate

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The methods that participants call on each other. docs/internals/wire-format.md describes them.
var (
	syncMethod    = hearsay.NewMethod[clusterstatev1.Request, clusterstatev1.Reply](methodPrefix + "Sync")
	confirmMethod = hearsay.NewMethod[clusterstatev1.Write, wire.Empty](methodPrefix + "Confirm")
	inheritMethod = hearsay.NewMethod[clusterstatev1.Write, wire.Empty](methodPrefix + "Inherit")
	clockMethod   = hearsay.NewMethod[wire.Empty, wire.Int64Value](methodPrefix + "Clock")
)

const methodPrefix = methods.PrivatePrefix + "clusterstate.v1/"

// attachment connects a node with its store. A node keeps replicas and handlers until its end, so they belong to the
// attachment, and a second store can follow a closed one.
type attachment struct {
	*clusterstatev1.ParticipationReplica
	// mu is held while a store opens. store is nil if none is open.
	mu          sync.Mutex
	store       atomic.Pointer[Store]
	hasHandlers bool
}

func attachmentOf(node hearsay.AnyNode) (*attachment, error) {
	attached, err := hearsay.Attach(node, &attachment{ParticipationReplica: clusterstatev1.NewParticipationReplica()})
	if attached != nil && errors.Is(err, hearsay.ErrOpen) {
		err = nil
	}
	return attached, err
}

// addHandlers passes the calls of other participants to the open store.
func (t *attachment) addHandlers(node hearsay.AnyNode) error {
	if t.hasHandlers {
		return nil
	}
	t.hasHandlers = true
	return errors.Join(
		handle(t, node, syncMethod, (*Store).handleSync),
		handle(t, node, confirmMethod.Cancelable(), (*Store).handleConfirm),
		handle(t, node, inheritMethod, (*Store).handleInherit),
		handle(t, node, clockMethod, (*Store).handleClock),
		handle(t, node, typesMethod, (*Store).handleTypes),
		handle(t, node, schemaMethod, (*Store).handleSchema),
	)
}

func handle[Request, Response any](t *attachment, node hearsay.AnyNode, method hearsay.Method[Request, Response],
	handler func(*Store, context.Context, *Request) (*Response, error)) error {
	return method.Handle(node, func(ctx context.Context, request *Request) (*Response, error) {
		s := t.store.Load()
		if s == nil {
			return nil, errClosed
		}
		return handler(s, ctx, request)
	})
}
