package logqueue

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// pipe accepts nothing until open is closed.
type pipe struct {
	open chan struct{}
	strings.Builder
}

func (p *pipe) Write(text []byte) (int, error) {
	<-p.open
	return p.Builder.Write(text)
}

func TestBlockedLogDelaysOneCallAndKeepsTheOrder(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		out := &pipe{open: make(chan struct{})}
		log, began := Wrap(slog.New(slog.NewJSONHandler(out, nil))).With("node", "a"), time.Now()
		if Wrap(log) != log {
			t.Error("the logger has two queues")
		}
		log.Info("first")
		list := []string{"before"}
		log.Info("second", slog.Group("g", "list", list), "error", errors.New("failed"))
		list[0] = "after"
		for range maxLines + 6 {
			log.Info("more")
		}
		Flush(log)
		if took := time.Since(began); took != 2*Patience {
			t.Errorf("the calls and Flush took %v", took)
		}
		close(out.open)
		Flush(log)
		log.Info("last") // written when the call returns
		lines := strings.Split(out.String(), "\n")
		for i, want := range map[int]string{
			0: `"first"`, 1: `"node":"a","g":{"list":["before"]},"error":"failed"`, maxLines + 1: `"count":7`, maxLines + 2: `"last"`,
		} {
			if !strings.Contains(lines[i], want) {
				t.Errorf("line %d is %s, want %s", i, lines[i], want)
			}
		}
	})
}
