package samples

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"
)

// Sample is a message of a release as JSON, and as the bytes that it sent.
type Sample struct {
	Name    string          `json:"name"`
	Message json.RawMessage `json:"message"`
	Bytes   []byte          `json:"bytes"`
}

// Kind is a type of messages.
type Kind struct {
	name       string
	descriptor func(testing.TB) protoreflect.MessageDescriptor
	create     func() wirejson.Message
	isStored   bool
}

// Of returns the kind of a generated message, with the name that it has in records.
func Of[T any, M interface {
	wiretest.Message[T]
	wirejson.Message
}](name string) Kind {
	return Kind{name: name, descriptor: wiretest.Descriptor[T, M], create: func() wirejson.Message { return M(new(T)) }}
}

// Stored marks the messages as part of a file, so that [Check] keeps their samples of every release.
func (k Kind) Stored() Kind {
	k.isStored = true
	return k
}

// Record returns a sample of each kind.
func Record(t *testing.T, kinds []Kind) (list []Sample) {
	for _, kind := range kinds {
		m := kind.create()
		Fill(t, m, FieldsOf(kind.descriptor(t))...)
		list = append(list, Sample{kind.name, json.RawMessage(JSON(t, m)), m.AppendTo(nil)})
	}
	return list
}

// Replay fails if a sample has another meaning or encoding today.
func Replay(t *testing.T, list []Sample, kinds []Kind) {
	for _, recorded := range list {
		kind := slices.IndexFunc(kinds, func(kind Kind) bool { return kind.name == recorded.Name })
		if kind < 0 {
			t.Errorf("%s is recorded, but not among the kinds of the test", recorded.Name)
			continue
		}
		m := kinds[kind].create()
		if err := m.UnmarshalLimits(recorded.Bytes, wire.Unlimited); err != nil {
			t.Errorf("%s: %v", recorded.Name, err)
			continue
		}
		if text, want := JSON(t, m), Compact(t, recorded.Message); text != want {
			t.Errorf("%s has another meaning:\n%s, was\n%s", recorded.Name, text, want)
		}
		if encoded := m.AppendTo(nil); !bytes.Equal(encoded, recorded.Bytes) {
			t.Errorf("%s has another encoding: %x, was %x", recorded.Name, encoded, recorded.Bytes)
		}
	}
}

// Check replays the samples of the package under test: those of the previous release in testdata/released.json, and the stored
// messages of each release in testdata/stored.COMMIT.json. If recording names a release, it first writes its samples.
func Check(t *testing.T, recording string, kinds []Kind) {
	if recording != "" {
		write(t, sentFile, slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool { return k.isStored }))
		write(t, storedFile(recording), slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool { return !k.isStored }))
	}
	files, err := filepath.Glob(storedFile("*"))
	must(t, err)
	for _, file := range append(files, sentFile) {
		content, err := os.ReadFile(file)
		must(t, err)
		var list []Sample
		must(t, json.Unmarshal(content, &list))
		t.Run(filepath.Base(file), func(t *testing.T) { Replay(t, list, kinds) })
	}
}

const sentFile = "testdata/released.json"

func storedFile(release string) string { return "testdata/stored." + release + ".json" }

func write(t *testing.T, file string, kinds []Kind) {
	if len(kinds) == 0 {
		return
	}
	content, err := json.MarshalIndent(Record(t, kinds), "", "  ")
	must(t, err)
	must(t, os.MkdirAll("testdata", 0o777))
	must(t, os.WriteFile(file, append(content, '\n'), 0o666))
}

// Names returns what samples do not show: the full name of each kind, which identifies member state, and the values of the
// enums in its schema file.
func Names(t *testing.T, kinds []Kind) map[string]string {
	names := make(map[string]string)
	for _, kind := range kinds {
		message := kind.descriptor(t)
		names["message "+kind.name] = string(message.FullName())
		enums := message.ParentFile().Enums()
		for i := range enums.Len() {
			values := enums.Get(i).Values()
			for j := range values.Len() {
				names["enum "+string(values.Get(j).Name())] = fmt.Sprint(values.Get(j).Number())
			}
		}
	}
	return names
}

// JSON returns the meaning of a message, without spaces.
func JSON(t *testing.T, m wirejson.Message) string {
	t.Helper()
	text, err := wirejson.Options{ProtoNames: true}.Marshal(m)
	must(t, err)
	return string(text)
}

// Compact returns a recorded meaning in the form of JSON.
func Compact(t *testing.T, text []byte) string {
	t.Helper()
	var b bytes.Buffer
	must(t, json.Compact(&b, text))
	return b.String()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
