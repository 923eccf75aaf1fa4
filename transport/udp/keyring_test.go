package udp

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// testKey returns a key that is the same in every run.
func testKey(n byte) Key {
	var key Key
	for i := range key {
		key[i] = n + byte(i)
	}
	return key
}

func TestParseKey(t *testing.T) {
	key := testKey(250) // its text has the two characters in which the alphabets differ
	for _, text := range []string{
		key.Text(), " " + key.Text() + "\n", strings.TrimRight(key.Text(), "="),
		base64.URLEncoding.EncodeToString(key[:]), base64.RawURLEncoding.EncodeToString(key[:]),
	} {
		if got, err := ParseKey(text); err != nil || got != key {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for name, test := range map[string]struct{ text, want string }{
		"empty":       {"", "has 0 bytes: give 32"},
		"short":       {base64.StdEncoding.EncodeToString(key[:16]), "has 16 bytes: give 32"},
		"long":        {base64.StdEncoding.EncodeToString(append(key[:], 1)), "has 33 bytes: give 32"},
		"hexadecimal": {hex.EncodeToString(key[:]), "has 48 bytes"},
		"not base64":  {"a key!", "is not base64"},
		"zeros":       {base64.StdEncoding.EncodeToString(make([]byte, 32)), "32 times the same byte"},
	} {
		_, err := ParseKey(test.text)
		if err == nil || !strings.Contains(err.Error(), test.want) || !strings.Contains(err.Error(), "hearsay keygen") {
			t.Errorf("%s: error %v, want %q and the remedy", name, err, test.want)
		}
		if len(test.text) > 8 && strings.Contains(err.Error(), test.text[:8]) {
			t.Errorf("%s: the error contains the key: %v", name, err)
		}
	}
}

func TestPrintedAndLoggedKeysAreNotRevealed(t *testing.T) {
	key := testKey(7)
	keys := keyringOf(key, testKey(9))
	type settings struct {
		Key  Key
		Keys []Key
		ByID map[string]Key
		Ring *Keyring
	}
	within := settings{key, []Key{key}, map[string]Key{"a": key}, keys}
	var log bytes.Buffer
	for _, logger := range []*slog.Logger{slog.New(slog.NewJSONHandler(&log, nil)), slog.New(slog.NewTextHandler(&log, nil))} {
		logger.Info("x", "key", key, "pointer", &key, "keys", keys, "slice", []Key{key}, "struct", within, "config", Config{Keys: keys})
	}
	if err := xml.NewEncoder(&log).Encode([]Key{key}); err != nil {
		t.Fatal(err)
	}
	output := log.String()
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d"} {
		output += fmt.Sprintf(verb, key) + fmt.Sprintf(verb, []Key{key}) + fmt.Sprintf(verb, within) + fmt.Sprintf("%v", keys)
	}
	for _, secret := range []string{key.Text()[:12], hex.EncodeToString(key[:6]), strings.ToUpper(hex.EncodeToString(key[:6])), "7 8 9 10", "7,8,9,10"} {
		if strings.Contains(output, secret) {
			t.Errorf("%q is visible in %s", secret, output)
		}
	}
	if !strings.Contains(output, key.ID().String()) {
		t.Errorf("the ID of the key is not in %s", output)
	}
}

// The ID is the beginning of the SHA-256 of "hearsay udp key name", a zero byte and the
// key. Other versions of the program must compute the same.
func TestKeyIDIsStable(t *testing.T) {
	if got, want := testKey(1).ID().String(), "35f7a934"; got != want {
		t.Errorf("ID %s, want %s", got, want)
	}
}

func TestKeyring(t *testing.T) {
	a, b, c := testKey(1), testKey(2), testKey(3)
	keys := keyringOf(a, a)
	want := func(step string, err, wantErr error, want ...Key) {
		t.Helper()
		var ids []KeyID
		for _, key := range want {
			ids = append(ids, key.ID())
		}
		if !errors.Is(err, wantErr) || fmt.Sprint(keys.IDs()) != fmt.Sprint(ids) || keys.Primary() != ids[0] {
			t.Fatalf("%s: %v, keys %v; want %v, keys %v", step, err, keys, wantErr, ids)
		}
	}
	want("new", nil, nil, a)
	_, err := keys.Add(b)
	want("add", err, nil, a, b)
	_, err = keys.Add(b)
	want("add again", err, nil, a, b)
	want("remove the primary key", keys.Remove(a.ID()), ErrKeyInUse, a, b)
	want("remove an unknown key", keys.Remove(c.ID()), ErrUnknownKey, a, b)
	want("use an unknown key", keys.Use(c.ID()), ErrUnknownKey, a, b)
	want("use", keys.Use(b.ID()), nil, b, a)
	want("use again", keys.Use(b.ID()), nil, b, a)
	want("remove", keys.Remove(a.ID()), nil, b)
	want("replace", keys.Replace(c, a, c), nil, c, a)
	if keys.Replace(Key{}) == nil || keys.Replace(a, Key{}) == nil {
		t.Error("Replace accepts the zero Key")
	}
	if _, err = keys.Add(Key{}); err == nil {
		t.Error("Add accepts the zero Key")
	}
	want("after the zero Key", nil, nil, c, a)
	for n := byte(10); n < 10+MaxKeys-2; n++ {
		if _, err := keys.Add(testKey(n)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err = keys.Add(b); !errors.Is(err, ErrKeyringFull) {
		t.Errorf("Add to a full keyring: %v, want ErrKeyringFull", err)
	}
	tooMany := make([]Key, MaxKeys)
	for i := range tooMany {
		tooMany[i] = testKey(byte(50 + i))
	}
	if err := keys.Replace(a, tooMany...); !errors.Is(err, ErrKeyringFull) || keys.Primary() != c.ID() {
		t.Errorf("Replace with too many keys: %v, keys %v", err, keys)
	}
}

func TestInfoListsKeys(t *testing.T) {
	inMemory(t, func(t *testing.T, network *memory) {
		keys, err := NewKeyring(testKey(1), testKey(2))
		if err != nil {
			t.Fatal(err)
		}
		want := []transport.Key{
			{Network: "udp", Fingerprint: testKey(1).ID().String(), Use: transport.KeyEncrypts},
			{Network: "udp", Fingerprint: testKey(2).ID().String(), Use: transport.KeyDecrypts},
		}
		file := filepath.Join(t.TempDir(), "keys")
		writeFile(t, file, testKey(1).Text()+"\n"+testKey(2).Text())
		for name, test := range map[string]struct {
			config Config
			want   []transport.Key
		}{
			"keyring":   {Config{Keys: keys}, want},
			"key file":  {Config{KeyFile: file}, want},
			"plaintext": {Config{Insecure: true}, nil},
			"keys that do not encrypt yet": {Config{Keys: keys, Plaintext: PlaintextSend}, []transport.Key{
				{Network: "udp", Fingerprint: want[0].Fingerprint, Use: transport.KeyDecrypts}, want[1],
			}},
		} {
			test.config.Conn = network.socket(t)
			opened, err := test.config.Open(transporttest.LocalNode("a"))
			if err != nil {
				t.Fatal(err)
			}
			if got := opened.Info().Keys; !slices.Equal(got, test.want) {
				t.Errorf("%s: %+v, want %+v", name, got, test.want)
			}
			if err := opened.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}

// One goroutine changes the keyring while others seal and one opens. Run it with the
// race detector.
func TestKeyringChangesWhileDatagramsAreSealed(t *testing.T) {
	// A sender that is not scheduled is overtaken by the datagrams of its round. These fit the replay window of 960.
	const senders, rounds, each = 4, 5, 100
	keys := keyringOf(testKey(1), testKey(2))
	sender, receiver := formatOf(transporttest.LocalNode("a"), keys), formatOf(transporttest.LocalNode("b"), keys)
	datagrams := make(chan []byte, 64)
	go func() {
		defer close(datagrams)
		for range rounds {
			var sending sync.WaitGroup
			for range senders {
				sending.Go(func() {
					for range each {
						datagrams <- sender.Finish(append(sender.Begin(nil, 1), "envelope"...))
					}
				})
			}
			sending.Wait()
		}
	}()
	stop := make(chan struct{})
	var changing sync.WaitGroup
	changing.Go(func() {
		for {
			for n := byte(1); n <= 2; n++ {
				select {
				case <-stop:
					return
				default:
				}
				_ = keys.Use(testKey(n).ID())
				_, _ = keys.Add(testKey(3))
				_ = keys.Remove(testKey(3).ID())
			}
		}
	})
	nonces := map[string]bool{}
	for datagram := range datagrams {
		nonces[string(datagram[5:22])] = true // with the key and the session (docs/internals/formats.md)
		if _, _, cause, ok := receiver.Open(datagram); !ok {
			t.Errorf("a datagram was dropped: %v", cause)
		}
	}
	close(stop)
	changing.Wait()
	if len(nonces) != senders*rounds*each {
		t.Errorf("%d different nonces for %d datagrams", len(nonces), senders*rounds*each)
	}
}
