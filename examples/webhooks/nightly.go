package main

import (
	"context"
	"time"
	_ "time/tzdata" // a small container image has no time zones

	"github.com/hearsay-gossip/hearsay/app"
)

// This file says when the report runs.

func startReport(a *app.App, report func(ctx context.Context, due time.Time, token uint64) error) error {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		return err
	}
	return a.JobAt("report", daily(3, 30, berlin), report)
}

func daily(hour, minute int, zone *time.Location) func(time.Time) time.Time {
	return func(after time.Time) time.Time {
		for year, month, day := after.In(zone).Date(); ; day++ {
			due := time.Date(year, month, day, hour, minute, 0, 0, zone)
			if due.Hour() != hour { // summer time skips this hour
				due = time.Date(year, month, day, hour+1, minute, 0, 0, zone)
			}
			if due.After(after) {
				return due
			}
		}
	}
}
