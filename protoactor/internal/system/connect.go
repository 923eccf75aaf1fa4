package system

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/wire"
)

// connect makes a member open a TCP connection to an address, and close it. It fails if the member cannot.
var connect = hearsay.NewMethod[wire.StringValue, wire.Empty]("hearsay.protoactor.v1/Connect")

const (
	// testers is the number of members that try the address of a new system.
	testers        = 3
	connectTimeout = 3 * time.Second
)

// TryAddresses makes a node try the addresses of new systems for them, from now on. It connects to any address that a
// member names, as an actor system does. A gateway does not call it.
func TryAddresses(node *hearsay.Node) error {
	err := connect.Handle(node, func(ctx context.Context, address *wire.StringValue) (*wire.Empty, error) {
		conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", address.Value)
		if err != nil {
			return nil, err
		}
		return nil, conn.Close()
	})
	if errors.Is(err, hearsay.ErrHandled) || errors.Is(err, hearsay.ErrObserver) { // by an earlier system; Publish explains the other
		return nil
	}
	return err
}

// askToConnect returns an error if members with an actor system try an address, and none of them connects. Gossip
// can work while a firewall blocks this port, and every request to the actors of the node would then time out.
func askToConnect(node *hearsay.Node, address string) error {
	var others []string
	for id, metadata := range node.Metadata().All() {
		if _, ok := metadata.Labels[Label]; ok && id != node.ID() {
			others = append(others, id)
		}
	}
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout+time.Second)
	defer cancel()
	results := make(chan error, testers)
	others = others[:min(len(others), testers)]
	for _, id := range others { // not CallEach: a crashed member would delay the start
		go func() { _, err := connect.Call(ctx, node, id, &wire.StringValue{Value: address}); results <- err }()
	}
	var refusals []error
	for range others {
		err := <-results
		if err == nil {
			return nil
		}
		if _, hasTried := errors.AsType[*hearsay.HandlerError](err); hasTried {
			refusals = append(refusals, err)
		}
	}
	if len(refusals) == 0 {
		return nil
	}
	return fmt.Errorf("other members cannot connect to the actor system at %s: open this TCP port for them, or give its address "+
		"with remote.WithAdvertisedHost:\n%w", address, errors.Join(refusals...))
}
