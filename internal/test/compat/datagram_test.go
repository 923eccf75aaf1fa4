package compat

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"
)

// messagesFile has messages of a release as JSON, and as the bytes that it sent.
const messagesFile = "messages.json"

// messages is the content of messagesFile.
type messages struct {
	// Envelopes has one envelope for each part that an envelope can have.
	Envelopes []recordedEnvelope `json:"envelopes"`
	// Encoded has messages that travel in fields of the type bytes, or over HTTP.
	Encoded []recordedMessage `json:"encoded"`
}

type recordedEnvelope struct {
	Part     string          `json:"part"`
	Envelope json.RawMessage `json:"envelope"`
	// Plain and Sealed are datagrams of UDP. The key is among the files of the release.
	Plain  []byte `json:"plain"`
	Sealed []byte `json:"sealed"`
}

type recordedMessage struct {
	Name    string          `json:"name"`
	Message json.RawMessage `json:"message"`
	Bytes   []byte          `json:"bytes"`
}

// encodedMessage is a message for messages.Encoded.
type encodedMessage struct {
	name       string
	descriptor func(testing.TB) protoreflect.MessageDescriptor
	create     func() wirejson.Message
}

func encoded[T any, M interface {
	wiretest.Message[T]
	wirejson.Message
}](name string) encodedMessage {
	return encodedMessage{name, wiretest.Descriptor[T, M], func() wirejson.Message { return M(new(T)) }}
}

var encodedMessages = []encodedMessage{
	encoded[hearsayv1.OwnerPart]("OwnerPart"),
	encoded[hearsayv1.Metadata]("Metadata"),
	encoded[hearsayv1.PlacementState]("PlacementState"),
	encoded[hearsayv1.Report]("Report"),
	encoded[hearsayv1.MethodList]("MethodList"),
	encoded[hearsayv1.ShardPush]("ShardPush"),
	encoded[hearsayv1.ShardReply]("ShardReply"),
	encoded[clusterstatev1.Participation]("clusterstate.Participation"),
	encoded[clusterstatev1.Entry]("clusterstate.Entry"),
	encoded[clusterstatev1.Page]("clusterstate.Page"),
	encoded[clusterstatev1.Request]("clusterstate.Request"),
	encoded[clusterstatev1.Reply]("clusterstate.Reply"),
	encoded[clusterstatev1.Write]("clusterstate.Write"),
	encoded[kvv1.Value]("kv.Value"),
}

func (r release) messages(t *testing.T) (m messages) {
	t.Helper()
	readJSON(t, r.path(messagesFile), &m)
	if len(m.Envelopes) == 0 || len(m.Encoded) == 0 {
		t.Fatalf("%s has no messages", r.path(messagesFile))
	}
	return m
}

// TestReleasedDatagrams sends datagrams of each release to transports of today. They must receive
// the same envelopes. Released nodes must also understand today's ones, so the encoding must be the
// same.
func TestReleasedDatagrams(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) {
		testenv.Virtual(t, func(t *testing.T) {
			plain, sealed := r.openUDP(t, "a")
			for _, recorded := range r.messages(t).Envelopes {
				recorded.check(t, "plain", plain.deliver(recorded.Plain))
				recorded.check(t, "sealed", sealed.deliver(recorded.Sealed))
			}
		})
	})
}

// check compares the envelope with the one that a transport has received.
func (r recordedEnvelope) check(t *testing.T, format string, received *hearsayv1.Envelope) {
	t.Helper()
	if text, want := jsonOf(t, received), compact(t, r.Envelope); text != want {
		t.Errorf("%s datagram with %s has another meaning:\n%s, was\n%s", format, r.Part, text, want)
	}
	if encoded := received.AppendTo(nil); !bytes.HasSuffix(r.Plain, encoded) {
		t.Errorf("%s has another encoding: %x is not the end of %x", r.Part, encoded, r.Plain)
	}
}

// TestReleasedMessages does the same for the messages that are no part of an envelope.
func TestReleasedMessages(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) {
		for _, recorded := range r.messages(t).Encoded {
			kind := slices.IndexFunc(encodedMessages, func(kind encodedMessage) bool { return kind.name == recorded.Name })
			if kind < 0 {
				t.Errorf("%s is in %s, but not in encodedMessages", recorded.Name, r.path(messagesFile))
				continue
			}
			m := encodedMessages[kind].create()
			if err := m.UnmarshalLimits(recorded.Bytes, wire.Unlimited); err != nil {
				t.Errorf("%s: %v", recorded.Name, err)
				continue
			}
			if text, want := jsonOf(t, m), compact(t, recorded.Message); text != want {
				t.Errorf("%s has another meaning:\n%s, was\n%s", recorded.Name, text, want)
			}
			if encoded := m.AppendTo(nil); !bytes.Equal(encoded, recorded.Bytes) {
				t.Errorf("%s has another encoding: %x, was %x", recorded.Name, encoded, recorded.Bytes)
			}
		}
	})
}

func jsonOf(t *testing.T, m wirejson.Message) string {
	t.Helper()
	text, err := wirejson.Options{ProtoNames: true}.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func compact(t *testing.T, text []byte) string {
	t.Helper()
	var b bytes.Buffer
	if err := json.Compact(&b, text); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
