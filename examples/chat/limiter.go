package main

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

const postsPerMinute = 20

// limiter counts the posts of each user on all members together. A count expires a minute after its first post.
type limiter struct{ counts *sharded.Map[wire.Int64Value] }

var countMap = sharded.Declare[wire.Int64Value]("post-counts")

var increment = sharded.NewUpdate("increment", func(item *sharded.Item[wire.Int64Value], _ *wire.Empty) (*wire.Int64Value, error) {
	if item.Value == nil {
		item.Value, item.TTL = &wire.Int64Value{}, time.Minute
	}
	item.Value.Value++
	return item.Value, nil
})

func (l *limiter) allow(ctx context.Context, user string) (bool, error) {
	count, err := increment.Call(ctx, l.counts, user, nil)
	return err == nil && count.Value <= postsPerMinute, err
}
