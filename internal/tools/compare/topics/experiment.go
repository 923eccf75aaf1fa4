package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// lead is the time in which all members get their orders.
	lead = 50 * time.Millisecond
	// grace is how long after the end of a trial messages are awaited, before the members are asked whether more come.
	grace = 250 * time.Millisecond
	// settlePerMember lets the gossip about the start end.
	settlePerMember = 10 * time.Millisecond
	// roundLimit only ends a round that hangs.
	roundLimit = 3 * time.Minute
)

// result is what one trial has measured.
type result struct {
	// cpu is that of all processes, for one message.
	cpu                  time.Duration
	publishing, delivery []time.Duration
	// lost counts the deliveries that were missing when no more came.
	lost int
}

// runRound starts a cluster, so that the other product is not running meanwhile.
func runRound(ctx context.Context, p product, s shape) (_ result, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundLimit+*roundTime)
	defer cancel()
	defer func() {
		if err != nil && ctx.Err() != nil { // which has killed the processes
			err = fmt.Errorf("the round has not finished: %w: use an idle machine", ctx.Err())
		}
	}()
	c := &cluster{shape: s}
	defer c.close()
	if err := c.start(ctx, p); err != nil {
		return result{}, err
	}
	if err := c.warmUp(); err != nil {
		return result{}, err
	}
	time.Sleep(time.Duration(s.members) * settlePerMember)
	return c.run(*rate, *roundTime, true)
}

// warmUp returns when every publisher reaches every member.
func (c *cluster) warmUp() error {
	for range 30 {
		if r, err := c.run(50*c.publishers, 100*time.Millisecond, false); err != nil || r.lost == 0 {
			return err
		}
	}
	return errors.New("some members get no messages")
}

// run runs one trial.
func (c *cluster) run(rate int, length time.Duration, isTimed bool) (result, error) {
	c.trials++
	t := trial{
		Number: c.trials, Start: time.Now().Add(lead), Length: length, IsTimed: isTimed,
		Messages: int(float64(rate) * length.Seconds()), Publishers: c.publishers,
	}
	if _, err := c.askAll(order{Trial: &t}); err != nil {
		return result{}, err
	}
	before, err := c.cpu()
	if err != nil {
		return result{}, err
	}
	time.Sleep(time.Until(t.deadline()))
	if err := c.awaitQuiet(t); err != nil {
		return result{}, err
	}
	after, err := c.cpu()
	if err != nil {
		return result{}, err
	}
	reports, err := c.askAll(order{WithTimes: true})
	r := result{cpu: (after - before) / time.Duration(max(t.Messages, 1))}
	for _, report := range reports {
		r.lost += t.Messages - report.Received
		r.publishing = append(r.publishing, report.Publishing...)
		r.delivery = append(r.delivery, report.Delivery...)
	}
	return r, err
}

// awaitQuiet waits until all messages have arrived, or no more come.
func (c *cluster) awaitQuiet(t trial) error {
	for last := -1; ; time.Sleep(grace) {
		reports, err := c.askAll(order{})
		received := 0
		for _, report := range reports {
			received += report.Received
		}
		if err != nil || received == last || received == t.Messages*c.members {
			return err
		}
		last = received
	}
}
