package udp

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
)

func TestJumboFrameTooLargeForPathIsNoFault(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var log bytes.Buffer
		script := &scriptedSocket{writeErrs: repeat(syscall.EMSGSIZE, 1)}
		node := openScripted(t, script)
		node.config.JumboBytes = bounds.MaxUDPJumboBytes
		node.mismatches = mismatch.NewLog(slog.New(slog.NewTextHandler(&log, nil)))
		out := probe(addressOf4, 1)
		out.Envelope.Padding = make([]byte, 8000)
		if err := node.Send(out); !errors.Is(err, transport.ErrTooLarge) {
			t.Errorf("an envelope that is no bulk: got %v, want ErrTooLarge", err)
		}
		out.Class = transport.ClassBulk
		err := node.Send(out)
		close(script.closed)
		if err := errors.Join(err, node.Close()); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(log.String(), "udp.jumbo_bytes") {
			t.Errorf("the log does not name the setting: %s", &log)
		}
		if info := node.Info(); info.Stats.Dropped[transport.DropSend] != 0 || len(info.Problems) > 0 {
			t.Errorf("drops %v, and problems %v", info.Stats.Dropped, info.Problems)
		}
	})
}
