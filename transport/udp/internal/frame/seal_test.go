package frame

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// testKey returns a key that is the same in every run.
func testKey(n byte) *Key {
	var secret [32]byte
	for i := range secret {
		secret[i] = n + byte(i)
	}
	return &Key{Secret: secret, ID: KeyID(secret)}
}

func ringOf(keys ...*Key) *atomic.Pointer[Ring] {
	ring := new(atomic.Pointer[Ring])
	ring.Store(&Ring{Keys: keys})
	return ring
}

func newSealed(keys *atomic.Pointer[Ring]) *Sealed {
	return NewSealed(transporttest.LocalNode("a"), keys, Options{Sessions: 1 << 14, NewSessionsPerSecond: 16_000})
}

// newPair returns a sender and a receiver that share a key.
func newPair() (sender, receiver *Sealed) {
	keys := ringOf(testKey(1))
	return newSealed(keys), newSealed(keys)
}

func seal(format *Sealed, envelope string) []byte {
	return format.Finish(append(format.Begin(nil, 1), envelope...))
}

// wantOpened checks that a datagram is accepted.
func wantOpened(t *testing.T, receiver *Sealed, datagram []byte, envelope string) {
	t.Helper()
	got, version, cause, ok := receiver.Open(bytes.Clone(datagram))
	if !ok || string(got) != envelope || version != 1 {
		t.Fatalf("Open: %q of version %d, %v, %v; want %q", got, version, cause, ok, envelope)
	}
}

// wantDropped checks that a datagram is dropped for a cause.
func wantDropped(t *testing.T, receiver *Sealed, datagram []byte, want transport.DropCause) {
	t.Helper()
	if got, _, cause, ok := receiver.Open(bytes.Clone(datagram)); ok || cause != want {
		t.Fatalf("Open: %q, %v, %v; want it dropped as %v", got, cause, ok, want)
	}
}

// Other versions of the program must read the same bytes.
func TestSealedFormatIsStable(t *testing.T) {
	format := NewSealed(transport.LocalNode{Cluster: "example", WireMin: 1, WireMax: 3}, ringOf(testKey(1)), Options{})
	s := newSession(time.Now())
	s.id, s.base = sessionID{1, 2, 3, 4, 5, 6, 7, 8}, 0
	s.count.Store(0x10)
	format.sealer.Store(format.newSealer(s))
	datagram := format.Finish(append(format.Begin(nil, 2), "envelope"...))
	want := "82" + "50d858e0" + "35" + "0102030405060708" + "1100000000000000" +
		"3f8c2fd7281ac6b4" + "d7b1d6a6b8776faa963dcf7c80fb2c78"
	if got := hex.EncodeToString(datagram); got != want {
		t.Errorf("datagram\n%s, want\n%s", got, want)
	}
	if got := len(datagram) - len("envelope"); got != format.Overhead() {
		t.Errorf("the format adds %d bytes, but Overhead returns %d", got, format.Overhead())
	}
}

func TestSealProtectsEveryByte(t *testing.T) {
	sender, receiver := newPair()
	const envelope = "a confidential envelope"
	valid := seal(sender, envelope)
	if bytes.Contains(valid, []byte(envelope[:8])) {
		t.Fatalf("the envelope is readable in %q", valid)
	}
	for at := range valid {
		for bit := range 8 {
			forged := bytes.Clone(valid)
			forged[at] ^= 1 << bit
			if got, _, _, ok := receiver.Open(forged); ok {
				t.Fatalf("accepted with bit %d of byte %d changed: %q", bit, at, got)
			}
		}
	}
	for size := range valid {
		if got, _, _, ok := receiver.Open(valid[:size]); ok {
			t.Fatalf("accepted when truncated to %d bytes: %q", size, got)
		}
	}
	if _, _, _, ok := receiver.Open(append(bytes.Clone(valid), 0)); ok {
		t.Fatal("accepted with an additional byte at the end")
	}
	if got := len(receiver.sessions.byID); got != 0 {
		t.Fatalf("%d sessions remembered of forged datagrams, want 0", got)
	}
	wantOpened(t, receiver, valid, envelope)
}

func TestSealedDatagramsAreDroppedByCause(t *testing.T) {
	sender, receiver := newPair()
	with := func(at int, value byte) []byte {
		datagram := seal(sender, "envelope")
		datagram[at] = value
		return datagram
	}
	plain := NewPlain(transporttest.LocalNode("a"))
	counter0 := seal(sender, "envelope")
	binary.LittleEndian.PutUint64(counter0[counterOffset:], 0)
	for _, test := range []struct {
		name     string
		datagram []byte
		cause    transport.DropCause
	}{
		{"empty", nil, transport.DropMalformed},
		{"incomplete header", seal(sender, "")[:headerBytes-1], transport.DropMalformed},
		{"incomplete authentication tag", seal(sender, "")[:minimumBytes-1], transport.DropMalformed},
		{"unknown flag", with(0, 0xc1), transport.DropMalformed},
		{"counter 0", counter0, transport.DropMalformed},
		{"plaintext", plain.Finish(append(plain.Begin(nil, 1), "envelope"...)), transport.DropUnauthenticated},
		{"another key", seal(newSealed(ringOf(testKey(2))), "envelope"), transport.DropUnauthenticated},
		{"unknown key ID", with(keyOffset, testKey(1).ID[0]+1), transport.DropUnauthenticated},
		{"another version", with(0, flagSealed|9), transport.DropVersion},
		{"another cluster", with(1, 0xff), transport.DropWrongCluster},
	} {
		t.Run(test.name, func(t *testing.T) { wantDropped(t, receiver, test.datagram, test.cause) })
	}
	if _, _, cause, ok := plain.Open(seal(sender, "envelope")); ok || cause != transport.DropUnauthenticated {
		t.Errorf("a plaintext receiver returns %v, %v for a sealed datagram", cause, ok)
	}
	wantOpened(t, receiver, seal(sender, "envelope"), "envelope")
}

// Two clusters use the same key. The seal covers the cluster's name, so an attacker
// cannot move a datagram to the other cluster by changing the tag.
func TestSealCoversClusterName(t *testing.T) {
	keys := ringOf(testKey(1))
	options := Options{Sessions: 16, NewSessionsPerSecond: 1000}
	prod := NewSealed(transport.LocalNode{Cluster: "prod"}.WithDefaults(), keys, options)
	staging := NewSealed(transport.LocalNode{Cluster: "staging"}.WithDefaults(), keys, options)
	datagram := seal(staging, "envelope")
	wantDropped(t, prod, datagram, transport.DropWrongCluster)
	copy(datagram[1:], prod.prefix.tag[:])
	wantDropped(t, prod, datagram, transport.DropUnauthenticated)
}

func TestReplaysAreDropped(t *testing.T) {
	sender, receiver := newPair()
	var sent [][]byte
	for range 3 * windowDatagrams {
		sent = append(sent, seal(sender, "envelope"))
	}
	for _, at := range []int{1, 0, 70, 69, 2, windowDatagrams} { // out of order, within the window
		wantOpened(t, receiver, sent[at], "envelope")
		wantDropped(t, receiver, sent[at], transport.DropReplayed)
	}
	wantOpened(t, receiver, sent[3*windowDatagrams-1], "envelope")
	for _, at := range []int{0, 3, 70, 2*windowDatagrams - 1} { // before the window
		wantDropped(t, receiver, sent[at], transport.DropReplayed)
	}
	wantOpened(t, receiver, sent[2*windowDatagrams], "envelope")
}

func TestForgedCounterDoesNotMoveWindow(t *testing.T) {
	sender, receiver := newPair()
	first, second := seal(sender, "first"), seal(sender, "second")
	wantOpened(t, receiver, first, "first")
	forged := bytes.Clone(second)
	binary.LittleEndian.PutUint64(forged[counterOffset:], math.MaxUint64)
	wantDropped(t, receiver, forged, transport.DropUnauthenticated)
	wantOpened(t, receiver, second, "second")
}

func TestEverySessionHasItsOwnSubkey(t *testing.T) {
	sender, receiver := newPair()
	restarted, _ := newPair()
	restarted.sealer.Load().session.base = sender.sealer.Load().session.base
	before, after := seal(sender, "envelope"), seal(restarted, "envelope")
	if bytes.Equal(before[sessionOffset:counterOffset], after[sessionOffset:counterOffset]) {
		t.Fatal("two senders have the same session ID")
	}
	if !bytes.Equal(before[counterOffset:headerBytes], after[counterOffset:headerBytes]) || bytes.Equal(before[headerBytes:], after[headerBytes:]) {
		t.Fatal("the same counter in two sessions must give different ciphertexts")
	}
	wantOpened(t, receiver, before, "envelope")
	wantOpened(t, receiver, after, "envelope")
	wantDropped(t, receiver, before, transport.DropReplayed)
	wantDropped(t, receiver, after, transport.DropReplayed)
	mixed := seal(sender, "envelope")
	copy(mixed[sessionOffset:], after[sessionOffset:counterOffset])
	wantDropped(t, receiver, mixed, transport.DropUnauthenticated)
}

// Two senders draw the same session ID, so they seal under the same subkey.
func TestSessionsWithEqualIDsHaveDifferentNonces(t *testing.T) {
	sender, _ := newPair()
	other, _ := newPair()
	s := newSession(time.Now())
	s.id = sender.sealer.Load().session.id
	other.sealer.Store(other.newSealer(s))
	nonces := map[string]bool{}
	const count = 1000
	for range count {
		for _, f := range []*Sealed{sender, other} {
			nonces[string(seal(f, "envelope")[nonceOffset:headerBytes])] = true
		}
	}
	if len(nonces) != 2*count {
		t.Errorf("%d nonces for %d datagrams", len(nonces), 2*count)
	}
}

func TestCountersOfSessionsDoNotOverlap(t *testing.T) {
	for _, random := range []uint64{0, 1, maxPerSession, 2*maxPerSession + 1, math.MaxUint64 - 4*maxPerSession, math.MaxUint64} {
		base := baseOf(random)
		if base%maxPerSession != 0 || base+maxPerSession < base {
			t.Errorf("the base %#x overlaps with another one", base)
		}
	}
	bases := map[uint64]bool{}
	for range 100 {
		bases[newSession(time.Now()).base] = true
	}
	if len(bases) != 100 { // by chance once in 7 million runs
		t.Errorf("100 sessions have %d bases", len(bases))
	}
}

func TestSessionEndsAtItsLimit(t *testing.T) {
	sender, receiver := newPair()
	sender.maxPerSession = 10
	counts := map[string]int{}
	for range 35 {
		datagram := seal(sender, "envelope")
		counts[string(datagram[sessionOffset:counterOffset])]++
		wantOpened(t, receiver, datagram, "envelope")
	}
	if len(counts) != 4 {
		t.Errorf("%d sessions for 35 datagrams with a limit of 10, want 4", len(counts))
	}
	for _, count := range counts {
		if count > 10 {
			t.Errorf("%d datagrams in one session, want at most 10", count)
		}
	}
}

// sameFirstByte returns two keys whose IDs begin with the same byte.
func sameFirstByte(t *testing.T) (a, b *Key) {
	byFirst := map[byte]*Key{}
	for n := range 1 << 10 {
		secret := testKey(1).Secret
		binary.LittleEndian.PutUint32(secret[:], uint32(n))
		key := &Key{Secret: secret, ID: KeyID(secret)}
		if other := byFirst[key.ID[0]]; other != nil {
			return other, key
		}
		byFirst[key.ID[0]] = key
	}
	t.Fatal("no two keys found")
	return a, b
}

// A process that is restored from a snapshot continues with an old counter. Its clock shows
// the pause.
func TestSessionEndsAfterPause(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		sender, receiver := newPair()
		sessionOf := func(datagram []byte) sessionID { return sessionID(datagram[sessionOffset:]) }
		first := seal(sender, "1")
		<-time.After(maxSilence)
		if second := seal(sender, "2"); sessionOf(second) != sessionOf(first) {
			t.Errorf("the session ended after %v", maxSilence)
		}
		<-time.After(maxSilence + 1)
		third := seal(sender, "3")
		if sessionOf(third) == sessionOf(first) {
			t.Error("the session continues after a pause")
		}
		wantOpened(t, receiver, third, "3")
		if fourth := seal(sender, "4"); sessionOf(fourth) != sessionOf(third) {
			t.Error("the new session ended without a pause")
		}
	})
}

func TestKeysWithSameFirstByteOfTheirID(t *testing.T) {
	a, b := sameFirstByte(t)
	receiver := newSealed(ringOf(a, b))
	for _, key := range []*Key{a, b, a, b} {
		wantOpened(t, receiver, seal(newSealed(ringOf(key)), "envelope"), "envelope")
	}
}

// Two members replace a key, each step on one member before the other, and then
// change back. No datagram is lost, and none can be replayed under the other key.
func TestKeyRotationLosesNoDatagram(t *testing.T) {
	older, newer := testKey(1), testKey(2)
	keysA, keysB := ringOf(older), ringOf(older)
	a, b := newSealed(keysA), newSealed(keysB)
	var sent [][]byte
	exchange := func() {
		t.Helper()
		for range 3 {
			request, answer := seal(a, "request"), seal(b, "answer")
			wantOpened(t, b, request, "request")
			wantOpened(t, a, answer, "answer")
			sent = append(sent, request)
		}
	}
	exchange()
	for range 2 {
		for _, step := range [][]*Key{{older, newer}, {newer, older}, {newer}} { // add, use, remove
			for _, keys := range []*atomic.Pointer[Ring]{keysA, keysB} {
				keys.Store(&Ring{Keys: step})
				exchange()
			}
		}
		older, newer = newer, older
	}
	nonces := map[string]bool{}
	for _, datagram := range sent {
		if datagram[keyOffset] == older.ID[0] {
			wantDropped(t, b, datagram, transport.DropReplayed)
		}
		nonces[string(datagram[keyOffset:headerBytes])] = true
	}
	if len(nonces) != len(sent) {
		t.Errorf("%d nonces for %d datagrams", len(nonces), len(sent))
	}
	if got := len(b.sessions.byID); got != 1 {
		t.Errorf("%d sessions remembered of one sender, want 1", got)
	}
	if got := len(b.sessions.byUse.Front().Value.(*peerSession).ciphers); got > 2 {
		t.Errorf("%d ciphers stored for one session, want at most 2", got)
	}
	wantDropped(t, b, seal(newSealed(ringOf(newer)), "envelope"), transport.DropUnauthenticated) // a removed key
}

func TestSessionsAreBounded(t *testing.T) {
	const bound = 16
	keys := ringOf(testKey(1))
	receiver := NewSealed(transporttest.LocalNode("a"), keys, Options{Sessions: bound, NewSessionsPerSecond: 16_000})
	regular := newSealed(keys)
	first := seal(regular, "envelope")
	wantOpened(t, receiver, first, "envelope")
	for range 10 * bound {
		wantOpened(t, receiver, seal(newSealed(keys), "envelope"), "envelope")
		wantOpened(t, receiver, seal(regular, "envelope"), "envelope")
		if got := len(receiver.sessions.byID); got > bound {
			t.Fatalf("%d sessions remembered, want at most %d", got, bound)
		}
	}
	wantDropped(t, receiver, first, transport.DropReplayed) // the most recently used session stays
	if inList, inMap := receiver.sessions.byUse.Len(), len(receiver.sessions.byID); inList != bound || inMap != bound {
		t.Errorf("%d sessions in the list and %d in the map, want %d", inList, inMap, bound)
	}
}

// An attacker invents session IDs. The receiver derives a bounded number of subkeys,
// and still accepts datagrams of known sessions.
func TestUnknownSessionsAreRateLimited(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		member, receiver := newPair()
		receiver.options.NewSessionsPerSecond = 10
		wantOpened(t, receiver, seal(member, "envelope"), "envelope")
		limited := 0
		for n := range 100 {
			forged := seal(member, "envelope")
			binary.LittleEndian.PutUint64(forged[sessionOffset:], uint64(n))
			switch _, _, cause, ok := receiver.Open(forged); {
			case ok:
				t.Fatal("a datagram of an invented session was accepted")
			case cause == transport.DropRateLimited:
				limited++
			}
		}
		if limited < 90 {
			t.Errorf("%d of 100 datagrams limited, want at least 90", limited)
		}
		wantOpened(t, receiver, seal(member, "envelope"), "envelope")
	})
}

func TestIdleSessionKeepsOnlyItsReplayWindow(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		idle, receiver := newPair()
		busy, _ := newPair()
		cipherOf := func(sender *Sealed) any {
			return receiver.sessions.byID[sender.sealer.Load().session.id].Value.(*peerSession).ciphers[0].aead
		}
		delayed, recorded := seal(idle, "delayed"), seal(idle, "recorded")
		wantOpened(t, receiver, recorded, "recorded")
		wantOpened(t, receiver, seal(busy, "envelope"), "envelope")
		first := cipherOf(busy)
		for range maxIdleSweeps {
			time.Sleep(sweepInterval)
			wantOpened(t, receiver, seal(busy, "envelope"), "envelope")
		}
		if cipherOf(idle) != nil || cipherOf(busy) != first {
			t.Fatal("want the cipher of the idle session released, and that of the busy one kept")
		}
		wantDropped(t, receiver, recorded, transport.DropReplayed)

		// The limit for unknown sessions does not apply to an idle one, and forgeries derive its cipher only once.
		receiver.options.NewSessionsPerSecond = 0.5
		stranger, _ := newPair()
		wantDropped(t, receiver, seal(stranger, "envelope"), transport.DropRateLimited)
		forged := seal(idle, "envelope")
		forged[len(forged)-1] ^= 1
		wantDropped(t, receiver, forged, transport.DropUnauthenticated)
		derived := cipherOf(idle)
		wantDropped(t, receiver, forged, transport.DropUnauthenticated)
		if derived == nil || cipherOf(idle) != derived {
			t.Error("each forged datagram derives a cipher")
		}
		wantOpened(t, receiver, delayed, "delayed")
		wantDropped(t, receiver, delayed, transport.DropReplayed)
	})
}

func TestSealingDoesNotAllocate(t *testing.T) {
	sender, receiver := newPair()
	buffer := make([]byte, 0, 2048)
	envelope := make([]byte, 1160)
	if got := testing.AllocsPerRun(200, func() {
		datagram := sender.Finish(append(sender.Begin(buffer, 1), envelope...))
		if _, _, _, ok := receiver.Open(datagram); !ok {
			t.Fatal("dropped")
		}
	}); got != 0 {
		t.Errorf("%v allocations to seal and open a datagram, want 0", got)
	}
}

func BenchmarkSeal(b *testing.B) {
	sender, receiver := newPair()
	receiver.options.NewSessionsPerSecond = 1e7
	buffer, envelope := make([]byte, 0, 2048), make([]byte, 1200)
	b.Run("cipher alone", func(b *testing.B) {
		aead := newDeriver(testKey(1)).cipher(sessionID{}, "x")
		nonce := make([]byte, nonceBytes)
		for b.Loop() {
			buffer = aead.Seal(buffer[:0], nonce, envelope, nil)
		}
	})
	b.Run("seal", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			buffer = sender.Finish(append(sender.Begin(buffer[:0], 1), envelope...))
		}
	})
	// The datagrams come from 1,000 senders in turn.
	datagrams := make([][]byte, 1000)
	senders := make([]*Sealed, len(datagrams))
	for i := range datagrams {
		senders[i], _ = newPair()
		datagrams[i] = seal(senders[i], string(envelope))
		receiver.Open(datagrams[i])
	}
	b.Run("open", func(b *testing.B) {
		b.ReportAllocs()
		i := 0
		for b.Loop() {
			at := i % len(datagrams)
			if at == 0 {
				b.StopTimer()
				for j, sender := range senders {
					datagrams[j] = sender.Finish(append(sender.Begin(datagrams[j][:0], 1), envelope...))
				}
				b.StartTimer()
			}
			if _, _, cause, ok := receiver.Open(datagrams[at]); !ok {
				b.Fatal(cause)
			}
			i++
		}
	})
	b.Run("reject a forged datagram", func(b *testing.B) {
		forged := seal(senders[0], string(envelope))
		forged[len(forged)-1] ^= 1
		b.ReportAllocs()
		for b.Loop() {
			if _, _, _, ok := receiver.Open(forged); ok {
				b.Fatal("accepted")
			}
		}
	})
	b.Run("reject an unknown session", func(b *testing.B) {
		forged := seal(newSealed(ringOf(testKey(2))), string(envelope))
		forged[keyOffset] = testKey(1).ID[0]
		b.ReportAllocs()
		for b.Loop() {
			if _, _, _, ok := receiver.Open(forged); ok {
				b.Fatal("accepted")
			}
		}
	})
}
