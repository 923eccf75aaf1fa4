package main

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	usersv1 "github.com/hearsay-gossip/hearsay/examples/invalidation/gen/users/v1"
	"github.com/hearsay-gossip/hearsay/topic"
)

// database is what all members share. A load sees every store that has returned.
type database interface {
	load(ctx context.Context, user string) (profile string, err error)
	store(ctx context.Context, user, profile string) error
}

// cache keeps profiles on one member. A real one would also limit its size.
type cache struct {
	db      database
	changes *topic.Publisher[usersv1.UserChanged]
	entries sync.Map // of *atomic.Pointer[string], by user
}

func startCache(node hearsay.AnyNode, db database) (*cache, error) {
	changes, err := usersv1.UserChangedTopic.Publisher(node)
	if err != nil {
		return nil, err
	}
	messages, err := usersv1.UserChangedTopic.Subscribe(context.Background(), node)
	if err != nil {
		return nil, err
	}
	c := &cache{db: db, changes: changes}
	node.Go(func() { c.invalidate(messages) })
	return c, nil
}

func (c *cache) invalidate(messages iter.Seq[topic.Message[usersv1.UserChanged]]) {
	for m := range messages {
		if m.Missed {
			c.entries.Clear()
		} else {
			c.entries.Delete(m.Value.Name)
		}
	}
}

func (c *cache) set(ctx context.Context, user, profile string) error {
	err := c.db.store(ctx, user, profile) // it may have taken effect despite an error
	c.entries.Delete(user)                // this member reads its own write at once
	return errors.Join(err, c.changes.Publish(&usersv1.UserChanged{Name: user}))
}

func (c *cache) get(ctx context.Context, user string) (string, error) {
	found, _ := c.entries.LoadOrStore(user, new(atomic.Pointer[string]))
	entry := found.(*atomic.Pointer[string])
	if profile := entry.Load(); profile != nil {
		return *profile, nil
	}
	profile, err := c.db.load(ctx, user)
	if err == nil {
		entry.Store(&profile) // after an invalidation, this entry is no longer in the map
	}
	return profile, err
}
