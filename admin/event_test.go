package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"iter"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

var update = flag.Bool("update", false, "write the golden files")

// at is the time of all events in these tests.
var at = time.Date(2026, 11, 22, 10, 0, 0, 250e6, time.UTC)

// sampleView returns a view with members of several kinds.
func sampleView(t testing.TB) *hearsay.View {
	t.Helper()
	var view hearsay.View
	if err := json.Unmarshal([]byte(`{
		"version": 12, "hash": "09abcdef01234567", "self": "a", "observed_at": "2026-11-22T10:00:00Z",
		"members": [
			{"id": "a", "generation": "3.00000001", "status": "up", "health": "healthy", "zone": "eu",
			 "endpoints": [{"network": "udp", "address": "10.0.0.1:7946"}, {"network": "quic", "address": "[fd00::1]:7947"}]},
			{"id": "b", "generation": "1.00000001", "status": "suspect", "incarnation": 2, "accusers": ["a", "c"]}],
		"gone": [
			{"id": "d", "generation": "1.00000003", "status": "dead", "zone": "\n"},
			{"id": "e", "generation": "2.00000000", "status": "removed"}],
		"quarantines": [{"prefix": "10.9.0.0/16", "until": "2026-11-22T12:00:00Z"}]}`), &view); err != nil {
		t.Fatal(err)
	}
	return &view
}

// everyEvent returns one event of each type. The first one can begin a stream.
func everyEvent(t testing.TB) []hearsay.Event {
	view := sampleView(t)
	full := hearsay.TopologyUpdated{View: view, Full: true, Quarantined: []string{"x"}}
	for _, id := range []string{"a", "b", "d", "e"} {
		m, _ := view.Get(id)
		full.Changed = append(full.Changed, m)
	}
	full.Joined, full.Dead, full.Left = full.Changed[:2:2], full.Changed[2:3:3], full.Changed[3:]
	b, d := full.Changed[1], full.Changed[2]
	address := netip.MustParseAddrPort("10.0.0.9:7946")
	bare, labelled := members.Describe(b, nil), members.Describe(b, &hearsay.Metadata{Labels: map[string]string{"shard": "7"}})
	return []hearsay.Event{
		full,
		hearsay.TopologyUpdated{View: view, Changed: []hearsay.Member{d}, Dead: []hearsay.Member{d}},
		hearsay.MemberStatusChanged{Member: b, From: hearsay.StatusUp, At: at},
		hearsay.MemberHealthChanged{Member: b, From: hearsay.HealthDegraded, At: at},
		changes.List{Members: []Member{bare}},
		MemberChanged{Kinds: []string{"joined"}, Member: bare},
		MemberChanged{Kinds: []string{"labels"}, Member: labelled, Before: &bare},
		hearsay.Converged{Version: 3, Hash: 0xabc, Members: 4, At: at},
		hearsay.Isolated{},
		hearsay.Isolated{Recovered: true},
		hearsay.MajorityLost{Live: 2, Known: 5},
		hearsay.MajorityLost{Live: 3, Known: 5, Recovered: true},
		hearsay.ReturnDelayed{Until: at},
		hearsay.SeedBusy{},
		hearsay.Returned{Out: 6500 * time.Millisecond, Reason: hearsay.AbsencePause},
		hearsay.AddressUnreachable{Advertised: []hearsay.Endpoint{{Network: "udp", Address: address}}, Observed: address, SharedWith: "b"},
		hearsay.FallbackRouteUsed{Member: "b", Network: "quic", Fallback: "udp"},
		hearsay.SeedUnresponsive{Address: address},
		hearsay.StateMemoryExceeded{Limit: 1 << 20},
		hearsay.SendFailed{Target: address, Err: errors.New("queue full")},
		hearsay.Superseded{Generation: 1 << 60, Address: address},
		hearsay.Evicted{Old: 1, New: 1 << 60},
		hearsay.Lagged{Missed: 7},
		Unknown{Name: "retired", Text: json.RawMessage(`{"at":"2026-11-22T10:00:00.25Z","event":"retired","colour":"red"}`)},
		Ended{Reason: "hearsay: the node has left"},
	}
}

// encodeStream encodes events as a stream.
func encodeStream(t testing.TB, events []hearsay.Event) []byte {
	t.Helper()
	var stream bytes.Buffer
	for _, event := range events {
		if err := json.NewEncoder(&stream).Encode(Event{At: at, Event: event}); err != nil {
			t.Fatal(err)
		}
	}
	return stream.Bytes()
}

func TestEventsEqualGoldenFile(t *testing.T) {
	file := filepath.Join("testdata", "events.ndjson")
	got := encodeStream(t, everyEvent(t))
	if *update {
		if err := os.WriteFile(file, got, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s differs (-update writes it):\n%s", file, got)
	}
	kinds := make(map[string]bool)
	for line := range strings.Lines(string(got)) {
		var h header
		if err := json.Unmarshal([]byte(line), &h); err != nil {
			t.Fatal(err)
		}
		kinds[h.Name] = true
	}
	for name := range decoders {
		if !kinds[name] {
			t.Errorf("the event %s is not tested", name)
		}
	}
}

func TestDecodedStreamEqualsEvents(t *testing.T) {
	want := everyEvent(t)
	var got []hearsay.Event
	err := readEvents(eventsIn(t, encodeStream(t, want)), func(e Event) bool {
		if !e.At.Equal(at) {
			t.Errorf("%T at %v", e.Event, e.At)
		}
		got = append(got, e.Event)
		return true
	})
	if err != nil || len(got) != len(want) {
		t.Fatalf("%d events of %d, %v", len(got), len(want), err)
	}
	for i := range want {
		if update, ok := want[i].(hearsay.TopologyUpdated); ok {
			read := got[i].(hearsay.TopologyUpdated)
			if !read.View.Equal(update.View) {
				t.Errorf("the view\n%v is decoded as\n%v", update.View, read.View)
			}
			read.View, update.View = nil, nil
			got[i], want[i] = read, update
		}
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Errorf("%#v is decoded as\n%#v", want[i], got[i])
		}
	}
}

func TestInvalidStreamsAreErrors(t *testing.T) {
	lines := bytes.SplitAfter(encodeStream(t, everyEvent(t)), []byte("\n"))
	for name, stream := range map[string][]byte{
		"empty":                nil,
		"no end":               lines[0],
		"incomplete line":      lines[0][:40],
		"no JSON":              []byte("hello\n"),
		"no name":              []byte("{}\n"),
		"no full update first": lines[1],
		"unsorted members":     []byte(`{"event":"topology_updated","full":true,"hash":"0000000000000000","changed":[{"id":"b","generation":"0.00000001","status":"up"},{"id":"a","generation":"0.00000001","status":"up"}]}` + "\n"),
		"repeated member":      []byte(`{"event":"topology_updated","full":true,"hash":"0000000000000000","changed":[{"id":"a","generation":"0.00000001","status":"up"},{"id":"a","generation":"0.00000001","status":"up"}]}` + "\n"),
		"invalid status":       []byte(`{"event":"member_status_changed","from":"fine"}` + "\n"),
		"invalid hash":         []byte(`{"event":"converged","hash":"x"}` + "\n"),
	} {
		if err := readEvents(eventsIn(t, stream), func(Event) bool { return true }); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// FuzzEvents decodes any stream. Encoding and decoding the events again must
// not change them.
func FuzzEvents(f *testing.F) {
	f.Add(encodeStream(f, everyEvent(f)))
	for line := range bytes.Lines(encodeStream(f, everyEvent(f))) {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		var read []hearsay.Event
		_ = readEvents(eventsIn(t, stream), func(e Event) bool {
			read = append(read, e.Event)
			return true
		})
		for _, event := range read {
			first, err := json.Marshal(Event{At: at, Event: event})
			if err != nil {
				t.Fatalf("%#v: %v", event, err)
			}
			var again Event
			if err := json.Unmarshal(first, &again); err != nil {
				t.Fatalf("%s: %v", first, err)
			}
			if update, ok := again.Event.(hearsay.TopologyUpdated); ok && update.View.Hash != event.(hearsay.TopologyUpdated).View.Hash {
				t.Errorf("the view has changed: %s", first)
			} else if second, err := json.Marshal(again); err != nil || !ok && !bytes.Equal(first, second) && !isUnknown(event) {
				t.Errorf("%s is decoded and encoded as\n%s (%v)", first, second, err)
			}
		}
	})
}

func isUnknown(event hearsay.Event) bool {
	_, ok := event.(Unknown)
	return ok
}

// FuzzBody decodes any body. The result must be valid, or an error with a code.
func FuzzBody(f *testing.F) {
	for _, body := range []string{`{"id":"a"}`, `{"health":"degraded"}`, `{"timeout":"5s"}`, `{"labels":{"a":null,"b":"c"},"roles":[],"version":""}`, `{"labels":{}}`,
		`{"prefix":"10.0.0.0/8","for":"10m"}`, `{"address":"[fd00::1]:7946"}`, "null", "{}{}",
		`{"writes":[{"set":"k","value":"\ufffd","for":"1s"},{"set":"k","base64":""},{"add":"k","amount":-1},{"remove":"k"}],"wait":"all"}`} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, body := range []any{new(empty), new(memberRequest), new(healthRequest), new(leaveRequest), new(MetadataChange), new(quarantineRequest), new(hearsay.QuarantineTarget), new(kvRequest)} {
			err := decode(bytes.NewReader(text), body)
			if err != nil {
				if !isCode(err, CodeBadRequest) {
					t.Errorf("%T: %v", body, err)
				}
				continue
			}
			first, err := json.Marshal(body)
			if err != nil {
				t.Fatalf("%T of %q: %v", body, text, err)
			}
			again := reflect.New(reflect.TypeOf(body).Elem()).Interface()
			if err := decode(bytes.NewReader(first), again); err != nil || !reflect.DeepEqual(again, body) {
				t.Errorf("%q is encoded as %s, which is decoded as %+v (%v)", text, first, again, err)
			}
		}
	})
}

func eventsIn(t *testing.T, stream []byte) iter.Seq2[Event, error] {
	return decodeLines[Event](t.Context(), new(Client), "/v1/events", bytes.NewReader(stream))
}
