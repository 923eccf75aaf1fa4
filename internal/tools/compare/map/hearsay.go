//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// This file starts a cluster of hearsay, and tells when it has come to rest. member.go has the side of the workers.

const (
	// shards is the default of a map.
	shards = 256
	// bulkClients is the number of clients that write many keys as fast as possible.
	bulkClients = 512
)

// allLightKeys puts each key of the light load once.
var allLightKeys = Load{Clients: 64, First: -lightKeys, Keys: lightKeys, Bytes: smallBytes}

// startHearsay starts a map with the cluster's dataset.
func (c *cluster) startHearsay(ctx context.Context) error {
	if err := c.createMap(ctx); err != nil {
		return err
	}
	if !c.isDurable {
		return c.client.call(ctx, "Run", Load{Clients: bulkClients, Keys: c.keys, Bytes: c.bytes}, nil)
	}
	if err := c.seed(ctx); err != nil {
		return err
	}
	if err := c.copySeeded(); err != nil {
		return err
	}
	return c.startAllMembers(ctx, c.keys+lightKeys)
}

// createMap starts a new map, which has only the keys of the light load.
func (c *cluster) createMap(ctx context.Context) error {
	if err := c.startAllMembers(ctx, 0); err != nil {
		return err
	}
	if err := c.client.call(ctx, "Run", allLightKeys, nil); err != nil {
		return err
	}
	return c.awaitSettled(ctx, lightKeys)
}

// startAllMembers starts a map that has a number of keys. The clients join last, so that the others are the quorum's voters.
func (c *cluster) startAllMembers(ctx context.Context, keys int) error {
	if err := c.startMembers(ctx, memberName(0), memberName(1), memberName(2)); err != nil {
		return err
	}
	if err := c.awaitSettled(ctx, keys); err != nil {
		return err
	}
	if err := c.startMembers(ctx, clientName); err != nil {
		return err
	}
	c.client = c.workers[len(c.workers)-1]
	return c.awaitSettled(ctx, keys)
}

// startMembers starts members, which read their stores side by side.
func (c *cluster) startMembers(ctx context.Context, names ...string) error {
	var started []*child
	for _, name := range names {
		listen, listenErr := c.address(name)
		seed, seedErr := c.address(memberName(0))
		if err := errors.Join(listenErr, seedErr); err != nil {
			return err
		}
		config := MemberConfig{Name: name, Transport: c.transport, IsEncrypted: c.isEncrypted, Listen: listen, Seed: seed}
		w, err := c.startWorker(ctx, name, "OpenNode", config)
		if err != nil {
			return err
		}
		started = append(started, w)
	}
	_, err := askAll[none](ctx, started, "StartMap", c.isDurable)
	return err
}

// members returns the workers that store keys.
func (c *cluster) members() []*child {
	return slices.DeleteFunc(slices.Clone(c.workers), func(w *child) bool { return w == c.client })
}

// status returns the sums of all members. It fails while one is not ready, or shards are moving.
func (c *cluster) status(ctx context.Context) (sum Status, err error) {
	all, err := askAll[Status](ctx, c.workers, "Status", len(c.members()))
	for _, s := range all {
		sum.Held += s.Held
		sum.BelowCopies += s.BelowCopies
		sum.Entries += s.Entries
		sum.Deleted += s.Deleted
	}
	return sum, err
}

// awaitSettled waits until all shards are served, and the members have exactly three replicas of a number of keys.
func (c *cluster) awaitSettled(ctx context.Context, keys int) error {
	return c.await(ctx, func() error {
		got, err := c.status(ctx)
		want := Status{Held: shards, Entries: replicas * keys, Deleted: got.Deleted}
		if err == nil && got != want {
			return fmt.Errorf("the members have %+v instead of %+v", got, want)
		}
		return err
	})
}
