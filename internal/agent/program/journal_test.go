package program

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestBusyHandlerDoesNotFloodTheLog(t *testing.T) {
	var log strings.Builder
	now := time.Unix(1, 0)
	j := NewJournal(slog.New(slog.NewTextHandler(&log, nil)), "handler", "event_handler", func() time.Time { return now })
	for range 100 {
		j.Begin()(Result{OutputEnd: []byte("response")}, nil)
	}
	for range 100 {
		j.Begin()(Result{OutputEnd: []byte("evidence")}, errors.New("broken"))
	}
	now = now.Add(logPeriod)
	j.Begin()(Result{}, errors.New("broken"))
	for text, want := range map[string]int{
		"handler running": maxLogged + 1, "handler finished": maxLogged, "handler failed": maxLogged + 1,
		"output=evidence": maxLogged, "response": 0, "omitted=190": 1, "omitted=90": 1, "finding=event_handler": maxLogged + 1,
	} {
		if got := strings.Count(log.String(), text); got != want {
			t.Errorf("%q is logged %d times, want %d", text, got, want)
		}
	}
}
