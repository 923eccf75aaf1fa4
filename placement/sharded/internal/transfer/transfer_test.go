package transfer

import (
	"testing"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

func TestTransfersAreBounded(t *testing.T) {
	const maxMessageBytes = 1 << 20
	all := Table{MaxMessageBytes: maxMessageBytes}
	now := time.Unix(1, 0)
	begin := func(number uint64, total uint32) error {
		_, err := all.Add(ID{"a", number}, &shardedv1.Piece{Total: total, Data: []byte{1}}, now)
		return err
	}
	if begin(1, maxMessageBytes+1) == nil {
		t.Error("a message can have any size")
	}
	for number := range uint64(maxLargest) {
		if err := begin(number, maxMessageBytes); err != nil {
			t.Fatal(err)
		}
	}
	if begin(10, 2) == nil {
		t.Error("the open transfers can have any size")
	}
	for id, offset := range map[ID]uint32{{"a", 1}: 2, {"b", 1}: 1} {
		if _, err := all.Add(id, &shardedv1.Piece{Offset: offset}, now); err == nil {
			t.Errorf("a piece of %v at %d is accepted", id, offset)
		}
	}
	if all.Expire(now.Add(timeout + 1)); begin(10, 2) != nil {
		t.Error("transfers do not expire")
	}
}
