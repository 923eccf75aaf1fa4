//go:build unix

package compat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// testLocksAndTopics upgrades three agents with a quorum one at a time, and downgrades them again. In each mix of the versions,
// each agent must get a lock with a higher token, and the messages of all.
func testLocksAndTopics(c *cluster, released, today version) {
	ids := nodeIDs[:3]
	c.flags = []string{"-expect", "3", "-data-dir", filepath.Join(c.folder, "{node_id}.data")}
	for _, id := range ids {
		c.start(id, released, today, anyPort)
	}
	token := c.passLock(0)
	var longToken uint64
	for _, step := range []struct{ own, other version }{{today, released}, {released, today}} {
		for i, id := range ids {
			c.replace(id, step.own, step.other)
			switch last := c.agents[ids[2]]; {
			case step.own == today && i == 2:
				longToken = c.takeLongLease(last)
			case step.own == released && i == 1:
				c.checkLongLease(last, longToken)
				must(c.t, last.client.ReleaseLock(testenv.Context(c.t), "long", longToken))
			}
			token = c.passLock(token)
			for subscriber, a := range c.agents {
				c.checkTopic(a, fmt.Sprintf("%s/%d", subscriber, token))
			}
		}
	}
}

// takeLongLease takes a lock for an hour.
func (c *cluster) takeLongLease(a *agent) uint64 {
	ctx := testenv.Context(c.t)
	token, err := a.client.AcquireLock(ctx, "long", admin.LockOptions{TTL: time.Hour})
	must(c.t, err)
	_, _, err = a.client.RenewLock(ctx, "long", token)
	must(c.t, err)
	return token
}

// checkLongLease checks that released voters do not end the long lease that an agent holds.
func (c *cluster) checkLongLease(a *agent, token uint64) {
	c.tryLongLeases()
	valid, _, err := a.client.RenewLock(testenv.Context(c.t), "long", token)
	if err != nil || valid < time.Hour/2 {
		c.t.Fatalf("%v has %v left of its long lease, with the error %v", a, valid, err)
	}
}

// tryLongLeases lets each agent find the lock of takeLongLease held, and take and release another one for an hour.
func (c *cluster) tryLongLeases() {
	ctx := testenv.Context(c.t)
	for _, a := range c.agents {
		token, err := a.client.AcquireLock(ctx, "other", admin.LockOptions{TTL: time.Hour})
		must(c.t, err)
		must(c.t, a.client.ReleaseLock(ctx, "other", token))
		var refusal *admin.Error
		_, err = a.client.AcquireLock(ctx, "long", admin.LockOptions{TTL: time.Hour, Try: true})
		if !errors.As(err, &refusal) || refusal.Code != admin.CodeLockHeld {
			c.t.Fatalf("%v gets the error %v for a lock that is held", a, err)
		}
	}
}

// passLock lets each agent take and release a lock, and returns the last token.
func (c *cluster) passLock(last uint64) uint64 {
	for _, a := range c.agents {
		token, err := a.client.AcquireLock(testenv.Context(c.t), "job", admin.LockOptions{Timeout: testenv.Hung})
		if err != nil || token <= last {
			c.t.Fatalf("%v gets the token %d after %d, with the error %v", a, token, last, err)
		}
		must(c.t, a.client.ReleaseLock(testenv.Context(c.t), "job", token))
		last = token
	}
	return last
}

// checkTopic subscribes an agent to a new topic, and lets each agent publish its ID.
//
// A publisher acts on a subscription a moment after gossip has brought it, and a notice stands for a message from that moment.
// So each publisher first sends greetings, until one arrives.
func (c *cluster) checkTopic(subscriber *agent, topic string) {
	const greeting = "hello"
	ctx, cancel := context.WithCancel(testenv.Context(c.t))
	defer cancel()
	next, stop := iter.Pull2(subscriber.client.Subscribe(ctx, topic))
	defer stop()
	_, err, _ := next() // a subscription begins with a notice
	must(c.t, err)
	_, err = subscriber.client.WaitConverged(ctx)
	must(c.t, err)
	for id, a := range c.agents {
		publish := func(payload string) { must(c.t, a.client.Publish(ctx, topic, []byte(payload), testenv.Hung)) }
		receive := func(expected string) admin.TopicMessage {
			m, err, _ := next()
			if err != nil || !m.Missed && m.Sender != id {
				c.t.Fatalf("%v expects %s from %v, and gets %+v, with the error %v", subscriber, expected, a, m, cmp.Or(err, ctx.Err()))
			}
			return m
		}
		m := admin.TopicMessage{Missed: true}
		for m.Missed {
			publish(greeting)
			m = receive("a greeting or a notice")
		}
		publish(id)
		for m.Missed || string(m.Payload) == greeting { // the restart of a member can cause a notice
			m = receive("the ID")
		}
		if string(m.Payload) != id {
			c.t.Fatalf("%v gets %+v from %v", subscriber, m, a)
		}
	}
}
