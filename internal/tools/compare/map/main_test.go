//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestMain(m *testing.M) {
	if os.Getenv(workerVariable) != "" {
		serveParent()
		return
	}
	m.Run()
}

// The seeded records repeat formats of package sharded, so this fails if members no longer understand them.
func TestSeededKeysAreExportedAndExpire(t *testing.T) {
	testenv.Long(t)
	var out strings.Builder
	err := measureSize(t.Context(), []string{"-keys=500", "-idle=0", "-steps=export,expire"}, &out)
	if err != nil || !strings.Contains(out.String(), "| expire |") {
		t.Errorf("%v\n%s", err, &out)
	}
}

// brokenDatabase refuses writes, and has no values.
type brokenDatabase struct{}

func (brokenDatabase) put(context.Context, string, []byte) error { return errors.New("refused") }
func (brokenDatabase) get(context.Context, string) (int, error)  { return 0, nil }

func TestFailedWritesAndMissingValuesAreNoResult(t *testing.T) {
	w := Worker{db: brokenDatabase{}}
	for _, request := range []Request{put, get} {
		err := w.Run(Load{Clients: 2, Keys: 10, Bytes: smallBytes, Request: request}, new(Outcome))
		if err == nil {
			t.Errorf("each %s has succeeded", request)
		}
	}
}

// slowingDatabase answers the first ten puts after 95 ms each, and later ones after a second. It is for one client.
type slowingDatabase struct {
	brokenDatabase
	puts int
}

func (d *slowingDatabase) put(context.Context, string, []byte) error {
	d.puts++
	if d.puts > 10 {
		time.Sleep(time.Second)
		return nil
	}
	time.Sleep(95 * time.Millisecond)
	return nil
}

func TestWaitForTheLastAnswerDoesNotLowerTheRate(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		got := Load{Clients: 1, Keys: 10, Bytes: smallBytes, Duration: time.Second}.run(t.Context(), new(slowingDatabase))
		if got.PerSecond != 10 || got.Requests != 11 {
			t.Errorf("got %+v, want 11 requests at 10 a second", got)
		}
	})
}
