package transfer

import (
	"bytes"
	"context"
	"testing"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

func TestFragmentsJoinToHeadAndBody(t *testing.T) {
	sizes := []int{0, 1, FragmentBytes, FragmentBytes + 1}
	for _, head := range sizes {
		for _, body := range sizes {
			m := Message{bytes.Repeat([]byte{'h'}, head), bytes.Repeat([]byte{'b'}, body)}
			var joined []byte
			for offset := 0; offset < m.Size(); offset += FragmentBytes {
				joined = append(joined, m.fragment(offset)...)
			}
			if got, err := messageOf(m.Payload(0), joined); err != nil || !bytes.Equal(got.Head, m.Head) || !bytes.Equal(got.Body, m.Body) {
				t.Errorf("%d and %d bytes have become %d and %d: %v", head, body, len(got.Head), len(got.Body), err)
			}
		}
	}
}

func TestExchangeTakesOnlyPiecesThatFit(t *testing.T) {
	x, id, token := Exchanges{MaxMessageBytes: 10}, ID{Number: 1}, []byte("token")
	x.Open(id, token, Message{Body: []byte("request")})
	send := func(p shardedv1.Piece) error {
		_, err := x.HandlePiece(context.Background(), p.AppendTo(nil))
		return err
	}
	for name, p := range map[string]shardedv1.Piece{
		"another token":      {Token: []byte("other"), Transfer: 1, IsFetch: true},
		"another transfer":   {Token: token, Transfer: 2, IsFetch: true},
		"beyond the request": {Token: token, Transfer: 1, IsFetch: true, Offset: 7},
		"too large":          {Token: token, Transfer: 1, Total: 11},
		"beyond the total":   {Token: token, Transfer: 1, Total: 4, Offset: 1<<32 - 1, Data: []byte("ab")},
	} {
		if send(p) == nil {
			t.Errorf("%s: no error", name)
		}
	}
	whole := &shardedv1.Payload{Total: 4, HeadBytes: 1}
	for _, offset := range []uint32{2, 0} {
		if _, err := x.Response(id, whole); err == nil {
			t.Error("a response with a gap counts")
		}
		if err := send(shardedv1.Piece{Token: token, Transfer: 1, Total: 4, Offset: offset, Data: []byte("abcd")[offset:][:2]}); err != nil {
			t.Fatal(err)
		}
	}
	if m, err := x.Response(id, whole); err != nil || string(m.Head) != "a" || string(m.Body) != "bcd" {
		t.Errorf("the response is %q: %v", m, err)
	}
	for _, p := range []*shardedv1.Payload{nil, {Total: 5}, {Total: 4, HeadBytes: 5}} {
		if _, err := x.Response(id, p); err == nil {
			t.Errorf("%v: no error", p)
		}
	}
	if x.Close(id); send(shardedv1.Piece{Token: token, Transfer: 1, IsFetch: true}) == nil {
		t.Error("the request outlives its call")
	}
}
