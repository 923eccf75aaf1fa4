package docs_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"os"
	"regexp"
	"strings"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// read returns the content of a text file, with \n as line ending.
func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(content), "\r\n", "\n")
}

// formats.md shows the bytes that the UDP transport sends.
func TestWirePageShowsSentDatagrams(t *testing.T) {
	page := read(t, "internals/formats.md")
	for name, sent := range map[string]struct {
		node     string
		envelope hearsayv1.Envelope
	}{
		"Probe": {"n1", hearsayv1.Envelope{
			Sender: wire.Key("n1"), Generation: 0x0a0b0c0d, Sequence: 0x11223344, Digest: 0x8877665544332211, Probe: wire.Key("n2"),
		}},
		"Ack": {"n2", hearsayv1.Envelope{
			Sender: wire.Key("n2"), Generation: 0x0e0f1011, Digest: 0x8877665544332211, Ack: 0x11223344,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			want := shown(t, page, name)
			got := datagram(t, udp.Config{Insecure: true}, sent.node, &sent.envelope)
			if !bytes.Equal(got, want) {
				t.Errorf("sent  % x\nshown % x", got, want)
			}
		})
	}
}

func TestWirePageStatesEnvelopeSizes(t *testing.T) {
	probe := hearsayv1.Envelope{Sender: 1, Generation: 1, Sequence: 1, Digest: 1, Probe: 1}
	ack := hearsayv1.Envelope{Sender: 1, Generation: 1, Digest: 1, Ack: 1}
	for _, test := range []struct {
		envelope      hearsayv1.Envelope
		idle, refuted int
	}{{probe, 37, 42}, {ack, 28, 33}} {
		if size := test.envelope.Size(); size != test.idle {
			t.Errorf("the envelope has %d bytes, formats.md states %d", size, test.idle)
		}
		test.envelope.Incarnation = 1
		if size := test.envelope.Size(); size != test.refuted {
			t.Errorf("with an incarnation, the envelope has %d bytes, formats.md states %d", size, test.refuted)
		}
	}
}

var hexLine = regexp.MustCompile(`^(?:[0-9a-f]{2} ?)+`)

// shown returns the bytes of the first hex block after a heading.
func shown(t *testing.T, page, name string) []byte {
	t.Helper()
	_, section, _ := strings.Cut(page, "### "+name+"\n")
	_, rest, found := strings.Cut(section, "```hex\n")
	block, _, closed := strings.Cut(rest, "```")
	if !found || !closed {
		t.Fatalf("formats.md has no hex block %q", name)
	}
	var all []byte
	for line := range strings.Lines(block) {
		part, err := hex.DecodeString(strings.ReplaceAll(hexLine.FindString(line), " ", ""))
		if err != nil || len(part) == 0 {
			t.Fatalf("line %q: %v", line, err)
		}
		all = append(all, part...)
	}
	return all
}

// The description in formats.md is sufficient to decrypt a datagram, without the code of
// the transport.
func TestWirePageDescribesEncryption(t *testing.T) {
	envelope := hearsayv1.Envelope{Sender: wire.Key("n1"), Generation: 7, Sequence: 8, Digest: 9, Probe: wire.Key("n2")}
	key := udp.NewKey()
	ring, err := udp.NewKeyring(key)
	if err != nil {
		t.Fatal(err)
	}
	sealed := datagram(t, udp.Config{Keys: ring}, "n1", &envelope)
	tag := sha256.Sum256([]byte("demo"))
	if sealed[0] != 0x80|transport.MinWireVersion || !bytes.Equal(sealed[1:5], tag[:4]) {
		t.Errorf("the datagram begins with % x", sealed[:5])
	}
	if counter := binary.LittleEndian.Uint64(sealed[14:22]); counter%(1<<28) != 1 || counter >= 1<<63 {
		t.Errorf("the first datagram has counter %#x, want a multiple of 2²⁸ below 2⁶³, plus 1", counter)
	}
	subkey, err := hkdf.Expand(sha256.New, key[:], "hearsay udp v1 "+string(sealed[6:14])+"demo", 32)
	if err != nil {
		t.Fatal(err)
	}
	block, err := aes.NewCipher(subkey)
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := gcm.Open(nil, sealed[10:22], sealed[22:], sealed[:22])
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(plain, envelope.AppendTo(nil)) {
		t.Errorf("the datagram decrypts to % x", plain)
	}
	if len(sealed) != 75 {
		t.Errorf("the datagram has %d bytes, formats.md states 75", len(sealed))
	}
}

// datagram returns the datagram in which a node of cluster demo sends an envelope.
func datagram(t *testing.T, cfg udp.Config, node string, envelope *hearsayv1.Envelope) (sent []byte) {
	t.Helper()
	testenv.Virtual(t, func(t *testing.T) {
		listener := testnode.Socket(t)
		defer listener.Close()
		cfg.Conn = testnode.Socket(t)
		sender, err := cfg.Open(transport.LocalNode{NodeID: node, Cluster: "demo"})
		if err != nil {
			t.Fatal(err)
		}
		defer sender.Close()
		if err := sender.Send(transport.Outbound{Target: listener.AddrPort(), Envelope: envelope}); err != nil {
			t.Fatal(err)
		}
		if err := listener.SetReadDeadline(testenv.Deadline()); err != nil {
			t.Fatal(err)
		}
		buffer := make([]byte, 2048)
		n, _, err := listener.ReadFrom(buffer)
		if err != nil {
			t.Fatal(err)
		}
		sent = buffer[:n]
	})
	return sent
}
