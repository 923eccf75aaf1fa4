package tcp

import (
	"bytes"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

func TestFrameAboveTheLimitEndsOnlyItsSocket(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a"), l.open("b")
		b.reach(a)
		s := l.open("c").socketTo(a.address)
		l.check(s.send(200, []byte("of a later version")))
		a.expectConnections(2, 2)
		s.stream.Write(appendHeader(nil, frameEnvelope, maxEnvelopeBytes+1))
		a.expectProblem(frameTooLarge)
		b.reach(a)
		a.expectConnections(1, 2)
	})
}

func TestAnnouncedLengthTakesLittleMemoryForAShortTime(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		l.open("b").socketTo(a.address).stream.Write(appendHeader(nil, frameEnvelope, maxEnvelopeBytes))
		if synctest.Wait(); frameMemory-a.memory.Free() > firstPartBytes {
			t.Errorf("a header takes %d bytes", frameMemory-a.memory.Free())
		}
		time.Sleep(stallTimeout)
		if a.expectConnections(0, 1); a.memory.Free() != frameMemory {
			t.Error("the memory was not released")
		}
	})
}

// helloOfVersion1 must never change.
const helloOfVersion1 = "hearsay/tcp 1\r\n\x01\x00\x00\x2d" + "\x02\x01\x03\x01\x00\x00\x00\x00\x00\x00\x00\x00\x07" +
	"\x04prod\x01a\x0d10.0.0.2:7946\x0a[::1]:7946"

func TestHelloKeepsItsFormat(t *testing.T) {
	want := hello{helloNumbers{flagReached, 1, 3, 256, 7}, "prod", "a", netip.MustParseAddrPort("10.0.0.2:7946"), netip.MustParseAddrPort("[::1]:7946")}
	if got := want.appendTo(nil); string(got) != helloOfVersion1 {
		t.Errorf("it is written as %q", got)
	}
	for _, text := range []string{helloOfVersion1, strings.Replace(helloOfVersion1, "\x2d", "\x2e", 1) + "+"} {
		if got, err := newFrameReader(strings.NewReader(text)).hello(); got != want || err != nil {
			t.Errorf("%q is read as %+v, %v", text, got, err)
		}
	}
	if _, err := newFrameReader(strings.NewReader("hearsay/tcp 2\r\n")).hello(); !errors.Is(err, errVersion) {
		t.Errorf("another version gives %v", err)
	}
}

func FuzzHello(f *testing.F) {
	f.Add([]byte(helloOfVersion1))
	f.Fuzz(func(t *testing.T, data []byte) {
		first, err := newFrameReader(bytes.NewReader(data)).hello()
		if err != nil || first.claim.Addr().Zone()+first.target.Addr().Zone() != "" { // a long zone may not fit again
			return
		}
		if again, err := newFrameReader(bytes.NewReader(first.appendTo(nil))).hello(); again != first || err != nil {
			t.Errorf("%+v becomes %+v, %v", first, again, err)
		}
	})
}

// FuzzFrames compares the reader with the format, at any size of the memory. filler lets short inputs have long frames.
func FuzzFrames(f *testing.F) {
	for _, length := range []int{0, smallFrameBytes, smallFrameBytes + 1, firstPartBytes + 1, maxEnvelopeBytes + 1} {
		f.Add(appendHeader(nil, frameEnvelope, length), uint16(length+9), uint16(20_000))
		f.Add(appendHeader(nil, frameAnswer, length), uint16(length+9), uint16(60_000))
	}
	f.Fuzz(func(t *testing.T, data []byte, filler, limit uint16) {
		data = slices.Clip(data)
		for i := range filler {
			data = append(data, byte(i%251))
		}
		memory, r := mesh.NewMemory(int64(limit)), newFrameReader(iotest.HalfReader(bytes.NewReader(data)))
		for len(data) >= headerBytes {
			want := int(data[1])<<16 | int(data[2])<<8 | int(data[3])
			kind, length, err := r.header(maxEnvelopeBytes)
			if want > maxEnvelopeBytes && errors.Is(err, errFrameTooLarge) {
				return
			} else if err != nil || kind != frameKind(data[0]) || length != min(want, maxEnvelopeBytes) {
				t.Fatalf("%x is read as %d, %d, %v", data[:headerBytes], kind, length, err)
			}
			data = data[headerBytes:]
			buffer := memory.Buffer()
			switch payload, err := r.payload(length, &buffer); {
			case length > len(data) && err != nil && err != errFrameSkipped:
				length = len(data)
			case err == errFrameSkipped && length > int(limit):
			case err != nil || length > len(data) || !bytes.Equal(payload, data[:length]):
				t.Fatalf("a payload of %d bytes is read as %d, %v", length, len(payload), err)
			}
			if buffer.Release(); memory.Free() != int64(limit) {
				t.Fatal("memory has leaked")
			}
			data = data[length:]
		}
	})
}
