package descriptor

import (
	"errors"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
)

func TestReadStopsAtTheFirstError(t *testing.T) {
	const encoded = "\x0a\x0a" + "\x22\x03\x0a\x01A" + "\x22\x03\x0a\x01B" // one file with the messages A and B
	if set, err := Read(encoded+"\x0a\x05", nil); err != rawproto.ErrMalformed || len(set.Messages) == 0 {
		t.Errorf("with a truncated last file: %d messages, %v", len(set.Messages), err)
	}
	refusal := errors.New("refused")
	calls := 0
	_, err := Read(encoded, func(string) error {
		calls++
		return refusal
	})
	if err != refusal || calls != 1 {
		t.Errorf("after %d refusals: %v", calls, err)
	}
}
