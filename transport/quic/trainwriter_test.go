package quic

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// trainBench has a writer whose goroutines run when the test says so.
type trainBench struct {
	trainWriter
	waiting []func()
	sizes   []int
	packets []string
	failure error
}

func newTrainBench() *trainBench {
	b := new(trainBench)
	b.spawn = func(f func()) { b.waiting = append(b.waiting, f) }
	b.send = func(train, control []byte, to *net.UDPAddr) error {
		b.sizes, b.packets = append(b.sizes, len(train)), appendPackets(b.packets, train, control, to)
		return b.failure
	}
	return b
}

func (b *trainBench) runGoroutines() {
	for _, f := range b.waiting {
		f()
	}
	b.waiting = nil
}

// appendPackets describes the packets into which the kernel splits a train.
func appendPackets(packets []string, train, control []byte, to *net.UDPAddr) []string {
	for p := range slices.Chunk(train, packetBytes) {
		packets = append(packets, fmt.Sprint(to.Port, control, len(p), p[0], p[len(p)-1]))
	}
	return packets
}

func TestJoinedTrainsHaveTheSamePackets(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		b, peers := newTrainBench(), []*net.UDPAddr{{Port: 1}, {Port: 2}}
		rarely := rapid.SampledFrom([]byte{0, 0, 0, 0, 0, 1})
		var want []string
		for i := range byte(30) {
			size := rapid.SampledFrom([]int{fullTrainBytes, fullTrainBytes, 30, packetBytes, 5000}).Draw(t, "size")
			train, control, to := bytes.Repeat([]byte{i}, size), []byte{rarely.Draw(t, "control")}, peers[rarely.Draw(t, "peer")]
			want = appendPackets(want, train, control, to)
			if err := b.write(train, control, to); err != nil {
				t.Fatal(err)
			}
			clear(train) // quic-go reuses both
			clear(control)
			if rarely.Draw(t, "pause") == 1 {
				b.runGoroutines()
			}
		}
		if b.runGoroutines(); !slices.Equal(b.packets, want) || slices.Max(b.sizes) > joinedTrainBytes {
			t.Errorf("trains of %v bytes have the packets %q, want %q", b.sizes, b.packets, want)
		}
	})
}

func TestTrainsAreJoinedUntilOneFails(t *testing.T) {
	b, to, train := newTrainBench(), new(net.UDPAddr), make([]byte, fullTrainBytes)
	for range 5 {
		if err := b.write(train, nil, to); err != nil {
			t.Fatal(err)
		}
	}
	b.failure = errors.New("the interface cannot split trains")
	b.runGoroutines()
	if want := []int{fullTrainBytes, joinedTrainBytes, fullTrainBytes}; !slices.Equal(b.sizes, want) {
		t.Errorf("the trains have %v bytes, want %v", b.sizes, want)
	}
	if err := b.write(train, nil, to); err != b.failure {
		t.Errorf("the train after a failed one has the error %v", err)
	}
}
