package main

import (
	"time"

	pb "github.com/hearsay-gossip/hearsay/examples/webhooks/gen"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the two changes of a delivery's state. Each is atomic.

const (
	maxAttempts  = 8
	firstBackoff = time.Minute    // longer than an attempt can take
	keepFinished = 24 * time.Hour // for so long, a key is still recognised
)

func isDue(d *pb.Delivery, now time.Time) bool {
	return d != nil && d.State == pb.StatePending && !d.Due.Time().After(now)
}

// claim returns the delivery if the caller should send it now, and otherwise an empty one.
var claim = sharded.NewUpdate("claim", func(item *sharded.Item[pb.Delivery], now *wire.Timestamp) (*pb.Delivery, error) {
	d := item.Value
	if !isDue(d, now.Time()) {
		return nil, nil
	}
	if d.Attempts >= maxAttempts {
		d.State, d.Body, item.TTL = pb.StateGivenUp, nil, keepFinished
		return nil, nil
	}
	d.Due = wire.NewTimestamp(now.Time().Add(firstBackoff << d.Attempts))
	d.Attempts++
	return d, nil
})

var confirm = sharded.NewUpdate("confirm", func(item *sharded.Item[pb.Delivery], _ *wire.Empty) (*wire.Empty, error) {
	if d := item.Value; d != nil {
		d.State, d.Body, item.TTL = pb.StateDelivered, nil, keepFinished
	}
	return nil, nil
})
