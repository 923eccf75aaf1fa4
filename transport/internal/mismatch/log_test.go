package mismatch_test

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
)

// peerAt returns the i-th address of a peer.
func peerAt(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 7946)
}

// An attacker can forge any number of source addresses.
func TestFloodIsLoggedOncePerMinuteAndCause(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var text bytes.Buffer
		log := mismatch.NewLog(slog.New(slog.NewTextHandler(&text, nil)))
		longError := errors.New(strings.Repeat("x", 1<<20))
		for second := range 3600 {
			for i := range 100 {
				log.Report("another key", peerAt(100*second+i), nil)
			}
			log.Report("another cluster", peerAt(0), longError)
			<-time.After(time.Second)
		}
		log.Close()
		for _, cause := range []string{"another key", "another cluster"} {
			if got := strings.Count(text.String(), cause); got != 60 {
				t.Errorf("%d lines about %s in an hour, want 60", got, cause)
			}
		}
		if got := text.Len(); got > 120*600 {
			t.Errorf("the log has %d bytes", got)
		}
	})
}

func TestNextLineNamesPeersSinceLastLine(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var text bytes.Buffer
		log := mismatch.NewLog(slog.New(slog.NewTextHandler(&text, nil)))
		for range 2 {
			for i := range 3 {
				log.Report("another key", peerAt(i), nil)
			}
			<-time.After(mismatch.Interval)
		}
		log.Close()
		for _, want := range []string{
			"peers=[10.0.0.0:7946] count=1\n",
			`peers="[10.0.0.1:7946 10.0.0.2:7946 10.0.0.0:7946]" count=3` + "\n",
		} {
			if !strings.Contains(text.String(), want) {
				t.Errorf("no line with %s in\n%s", want, &text)
			}
		}
	})
}

// blockedWriter blocks until it is closed.
type blockedWriter chan struct{}

func (w blockedWriter) Write(p []byte) (int, error) {
	<-w
	return len(p), io.ErrClosedPipe
}

func TestBlockedLoggerDoesNotDelayReports(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		release := make(blockedWriter)
		log := mismatch.NewLog(slog.New(slog.NewTextHandler(release, nil)))
		startedAt := time.Now()
		for range 10 {
			log.Report("another key", peerAt(1), nil)
			<-time.After(time.Hour)
		}
		if elapsed := time.Since(startedAt); elapsed != 10*time.Hour {
			t.Errorf("the reports took %v", elapsed-10*time.Hour)
		}
		close(release)
		log.Close()
	})
}
