package app

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

func startNothing(*App) (http.Handler, error) { return nil, nil }

func TestServiceAsksForItsLeaveTimeout(t *testing.T) {
	for args, timeout := range map[string]string{"": "25s", "-leave-timeout 2m": "2m0s"} {
		inEmptyDirectory(t, func(t *testing.T) {
			launch(t, "-expect 0 -admin tcp://127.0.0.1:9000 "+args, startNothing)
			client, err := admin.NewClient("tcp://127.0.0.1:9000")
			must(t, err)
			defer client.Close()
			client.Dial = testnode.Network(t).DialContext
			got, err := client.LeaveTimeout(t.Context())
			must(t, err)
			want(t, got, timeout)
		})
	}
}

// readyLog is a log that notes the line "member ready".
type readyLog struct{ hasLine atomic.Bool }

func (l *readyLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "member ready") {
		l.hasLine.Store(true)
	}
	return len(line), nil
}

func TestReadyIsLoggedOnlyWithAQuorum(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		var log readyLog
		options := Options{Args: strings.Fields(memberOfThree(1)), Logger: slog.New(slog.NewTextHandler(&log, nil))}
		ctx, interrupt := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- memoryProcess(t).run(ctx, options, startNothing) }()
		defer func() { interrupt(); <-ended }()
		launch(t, memberOfThree(2), startNothing)
		awaitReady(t, 1, 2)
		time.Sleep(time.Second)
		want(t, log.hasLine.Load(), "false")
		launch(t, memberOfThree(3), startNothing)
		for deadline := time.Now().Add(time.Minute); !log.hasLine.Load() && time.Now().Before(deadline); {
			time.Sleep(time.Second)
		}
		want(t, log.hasLine.Load(), "true")
	})
}
