package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// This file decides when a job is due: by a period for App.Job, or by a calendar for App.JobAt. Both read only the job's record and
// the time that they are given, so all members come to the same result.

const (
	// MinPeriod is the shortest time from one run to the next.
	MinPeriod = time.Second
	// clockTolerance is how far the cluster time can go back without a repeated run.
	clockTolerance = time.Minute
)

// Schedule is the result of Every or At.
type Schedule interface {
	// check returns the mistake in the program's argument, if any.
	check() error
	// runsAtOnce reports whether a new job is due.
	runsAtOnce() bool
	// due returns the time of the next run, which may have passed, or zero if there is none.
	due(last jobRecord, now time.Time) (time.Time, error)
	// periodAfter returns the time from one due time to the next, or 0 if none follows.
	periodAfter(due time.Time) time.Duration
}

// Every returns the schedule of App.Job.
func Every(period time.Duration) Schedule { return periodic{period} }

// At returns the schedule of App.JobAt.
func At(next func(time.Time) time.Time) Schedule { return calendar{next} }

// periodic is due once in each period.
type periodic struct{ period time.Duration }

func (p periodic) check() error {
	if p.period < MinPeriod {
		return fmt.Errorf("the period is %v: give at least time.Second, or use App.Quorum.Lead for continuous work", p.period)
	}
	return nil
}

func (periodic) runsAtOnce() bool { return true }

func (p periodic) due(last jobRecord, now time.Time) (time.Time, error) {
	wasClockAhead := !last.doubtedSince.IsZero() && last.at.Sub(last.doubtedSince) > p.period
	if !last.isRun || wasClockAhead {
		return now, nil
	}
	return last.at.Truncate(p.period).Add(p.period), nil
}

func (p periodic) periodAfter(time.Time) time.Duration { return p.period }

// calendar is due at the times that a function of the program names.
type calendar struct{ next func(time.Time) time.Time }

func (c calendar) check() error {
	if c.next == nil {
		return errors.New("the schedule is nil: pass a function that returns the next time after a given one")
	}
	return nil
}

func (calendar) runsAtOnce() bool { return false }

func (c calendar) due(last jobRecord, _ time.Time) (time.Time, error) {
	return c.after(cmp.Or(last.doubtedSince, last.at))
}

func (c calendar) periodAfter(due time.Time) time.Duration {
	following, err := c.after(due)
	if err != nil || following.IsZero() {
		return 0
	}
	return max(following.Sub(due), MinPeriod)
}

// after asks the program's function, and checks its answer.
func (c calendar) after(t time.Time) (due time.Time, err error) {
	t = t.UTC() // the members' local zones can differ
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("it panics for %v: %v", t, cause)
		}
	}()
	due = c.next(t)
	if due.IsZero() {
		return due, nil
	}
	if !due.After(t) {
		return time.Time{}, fmt.Errorf("for %v it returns %v, which is not later", t, due.UTC())
	}
	if earliest := t.Truncate(MinPeriod).Add(MinPeriod); due.Before(earliest) {
		return earliest, nil
	}
	return due, nil
}
