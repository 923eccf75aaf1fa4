package sharded

import (
	"bytes"
	"crypto/ecdh"
	"encoding/hex"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"
)

// formatsFile has a line for each fact that members, or the runs of a member with a DurableStore, must agree on.
const formatsFile = "testdata/formats.golden"

var updateFormats = flag.Bool("update", false, "add the new lines to "+formatsFile)

// TestFormatsStayAsRecorded fails if a recorded line no longer holds. After a release, that breaks upgrades. A new field only
// needs its line, which the flag -update adds.
func TestFormatsStayAsRecorded(t *testing.T) {
	content, err := os.ReadFile(formatsFile)
	if err != nil {
		t.Fatal(err)
	}
	recorded := slices.Collect(strings.Lines(strings.ReplaceAll(string(content), "\r", "")))
	today := slices.Concat(schemaLines(t), proofLines(t), dataLines(t))
	for _, line := range recorded {
		if !slices.Contains(today, line) {
			t.Errorf("this no longer holds: %s", line)
		}
	}
	if *updateFormats && !t.Failed() {
		if err := os.WriteFile(formatsFile, []byte(strings.Join(today, "")), 0o666); err != nil {
			t.Fatal(err)
		}
		return
	}
	for _, line := range today {
		if !slices.Contains(recorded, line) {
			t.Errorf("this is not recorded, and -update adds it: %s", line)
		}
	}
}

// schemaLines describes each field of each message.
func schemaLines(t *testing.T) (lines []string) {
	messages := wiretest.Descriptor[shardedv1.Sync](t).ParentFile().Messages()
	for i := range messages.Len() {
		fields := messages.Get(i).Fields()
		for j := range fields.Len() {
			f := fields.Get(j)
			kind := f.Kind().String()
			if f.Message() != nil {
				kind = string(f.Message().Name())
			}
			if f.IsList() {
				kind = "repeated " + kind
			}
			lines = append(lines, fmt.Sprintf("field %s.%s: %d, %s\n", messages.Get(i).Name(), f.Name(), f.Number(), kind))
		}
	}
	return lines
}

// recordedIdentity returns an identity whose secrets consist of one byte.
func recordedIdentity(t *testing.T, b byte) *identity {
	private, err := ecdh.X25519().NewPrivateKey(bytes.Repeat([]byte{b}, 32))
	if err != nil {
		t.Fatal(err)
	}
	return &identity{private: private, publicKey: private.PublicKey().Bytes(), salt: bytes.Repeat([]byte{b + 1}, secretBytes)}
}

// proofLines describes how one process addresses another, and proves itself.
func proofLines(t *testing.T) []string {
	sender, receiver := recordedIdentity(t, 0x10), recordedIdentity(t, 0x20)
	keys, err := sender.with(&member{advert: &shardedv1.Annex{PublicKey: receiver.publicKey, Salt: receiver.salt}, process: &process{}})
	if err != nil {
		t.Fatal(err)
	}
	return []string{
		fmt.Sprintln("method for Sync:", syncMethod+keys.instance),
		fmt.Sprintln("method for KeyCall:", keyMethod+keys.instance),
		fmt.Sprintf("token of a call: %x\n", keys.sent),
	}
}

// dataLines describes the values that have a format of their own inside a message or note.
func dataLines(t *testing.T) []string {
	var requests keyindex.Requests
	requests.Add(0x0102, 0x0304, time.Time{})
	shards := newShardSet(12)
	shards.Add(1)
	shards.Add(10)
	var all keyindex.Index
	all.Set(keyindex.Entry{Key: "key", Version: keyindex.Version{Fence: 1, Time: 2}})
	all.Set(keyindex.Entry{Key: "other\xff", Version: keyindex.Version{Fence: 3, Time: 4}})
	notes := &recordedStore{notes: map[string][]byte{}}
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := (&durableNotes{s: &Service{node: c.Nodes()[0]}, store: notes}).noteKey(new(keyindex.Entry{Key: "key", Version: keyindex.Version{Fence: 1, Time: 2}, Sum: keyindex.SumOf([]byte("data"))}), nil); err != nil {
		t.Fatal(err)
	}
	return []string{
		fmt.Sprintf("applied requests: %x\n", requests.Encode(0)),
		fmt.Sprintf("shards 1 and 10 of 12: %x\n", shards),
		fmt.Sprintf("digest: %x\n", all.Digest()),
		fmt.Sprintf("sums of no data, empty data and unknown data: %x %x %x\n", keyindex.SumOf(nil), keyindex.SumOf([]byte{}), keyindex.UnknownSum),
		fmt.Sprintf("note of a key: %q\n", notes.notes),
		fmt.Sprintf("note of the member: %q, format %d\n", memberNoteName, noteFormat),
	}
}

// recordedStore is a DurableStore in memory.
type recordedStore struct {
	store
	notes map[string][]byte
}

func (r *recordedStore) Keys() ([]string, error)           { return slices.Sorted(maps.Keys(r.store)), nil }
func (r *recordedStore) Notes() (map[string][]byte, error) { return maps.Clone(r.notes), nil }

func (r *recordedStore) SetNote(name string, note []byte) error {
	if r.notes[name] = note; note == nil {
		delete(r.notes, name)
	}
	return nil
}

// The notes are in format 1, and never change.
func TestRecordedNotesOpen(t *testing.T) {
	data := &recordedStore{store: store{"key": []byte("data"), "torn": []byte("later")}, notes: map[string][]byte{}}
	for name, text := range map[string]string{
		"member":   "0801" + "110700000000000000" + "1a0103" + "2001" + "2802" + "320d0a026e39110900000000000000",
		"kkey":     "0801" + "1002" + "193a6eb0790f39ac87",
		"ktorn":    "0803" + "1008" + "193a6eb0790f39ac87",
		"kdeleted": "0805" + "1006",
	} {
		data.notes[name], _ = hex.DecodeString(text)
	}
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	group, err := quorum.Start(c.Nodes()[0], quorum.Config{Expect: 1})
	if err != nil {
		t.Fatal(err)
	}
	s, err := newService(c.Nodes()[0], Config{Placement: placement.Config{Shards: 2, Quorum: group}}, data, nil)
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]keyindex.Version{"key": {Fence: 1, Time: 2}, "torn": {Fence: 3, Time: 7}, "deleted": {Fence: 5, Time: 6}} {
		if e := s.shardOf(key).Get(key); e.Version != want || e.IsDeleted() != (key == "deleted") {
			t.Errorf("the key %q has the entry %+v, want the version %v", key, e, want)
		}
	}
	advert := s.advert()
	if missing := s.absences.missingMembers(); advert.Store != 7 || !bytes.Equal(advert.Copies, []byte{3}) || !slices.Equal(missing, []string{"n9"}) {
		t.Errorf("the member has the store %d and the copies %b, and misses %q", advert.Store, advert.Copies, missing)
	}
	const hasPast = "\x48\x01" // the data is from before the quorum
	if written := s.disk.memberNote(advert); string(written) != string(data.notes["member"])+hasPast {
		t.Errorf("the member would write the note %x, and has read %x", written, data.notes["member"])
	}
}
