package main

import (
	"context"
	"errors"
	"math"
	"time"
)

const (
	// lead is the time in which all members get their orders.
	lead = 50 * time.Millisecond
	// grace is how long after the end of a trial a message still counts as on time. More would measure the queues.
	grace = 150 * time.Millisecond
	// roundLimit only ends a round that hangs.
	roundLimit = 3 * time.Minute
)

// result is what one trial has measured.
type result struct {
	// cpu is that of all processes, for one message.
	cpu                  time.Duration
	publishing, delivery []time.Duration
	// lost counts the deliveries that did not happen, and late those that were not on time.
	lost, late   int
	greatestRate int
}

// runRound starts a cluster, so that the other product is not running meanwhile.
func runRound(ctx context.Context, p product, s shape, withSearch bool) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, roundLimit+*roundTime)
	defer cancel()
	c := &cluster{shape: s}
	defer c.close()
	if err := c.start(ctx, p); err != nil {
		return result{}, err
	}
	if err := c.warmUp(); err != nil {
		return result{}, err
	}
	r, err := c.run(*rate, *roundTime, true)
	if err == nil && withSearch {
		r.greatestRate, err = c.greatestRate()
	}
	return r, err
}

// warmUp returns when every publisher reaches every member.
func (c *cluster) warmUp() error {
	for range 100 {
		if r, err := c.run(50*c.publishers, 100*time.Millisecond, false); err != nil || r.lost+r.late == 0 {
			return err
		}
	}
	return errors.New("some members get no messages")
}

// greatestRate returns the greatest rate at which all messages arrive on time, to within 20 %.
func (c *cluster) greatestRate() (int, error) {
	passed, failed, next := 0, math.MaxInt, 1_024_000/c.members
	for next > 100 && float64(failed) > 1.2*float64(passed) {
		r, err := c.run(next, *trialTime, false)
		if err != nil {
			return 0, err
		}
		if r.lost+r.late == 0 {
			passed = next
		} else {
			failed = next
			if err := c.warmUp(); err != nil {
				return 0, err
			}
		}
		switch {
		case failed == math.MaxInt:
			next *= 2
		case passed == 0:
			next /= 2
		default:
			next = int(math.Sqrt(float64(passed) * float64(failed)))
		}
	}
	return passed, nil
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
		r.late += report.Late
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
