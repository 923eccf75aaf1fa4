package compat

import (
	"bytes"
	"encoding/json"
	"testing"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/compat/samples"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// messagesFile has messages of a release as JSON, and as the bytes that it sent.
const messagesFile = "messages.json"

// messages is the content of messagesFile.
type messages struct {
	// Envelopes has one envelope for each part that an envelope can have.
	Envelopes []recordedEnvelope `json:"envelopes"`
	// Encoded has messages that travel in fields of the type bytes.
	Encoded []samples.Sample `json:"encoded"`
}

type recordedEnvelope struct {
	Part     string          `json:"part"`
	Envelope json.RawMessage `json:"envelope"`
	// Plain and Sealed are datagrams of UDP. The key is among the files of the release.
	Plain  []byte `json:"plain"`
	Sealed []byte `json:"sealed"`
}

var encodedMessages = []samples.Kind{
	samples.Of[hearsayv1.OwnerPart]("OwnerPart"),
	samples.Of[hearsayv1.ServiceList]("ServiceList"),
	samples.Of[hearsayv1.Metadata]("Metadata"),
	samples.Of[hearsayv1.PlacementState]("PlacementState"),
	samples.Of[hearsayv1.Report]("Report"),
	samples.Of[hearsayv1.MethodList]("MethodList"),
	samples.Of[clusterstatev1.Participation]("clusterstate.Participation"),
	samples.Of[clusterstatev1.Entry]("clusterstate.Entry"),
	samples.Of[clusterstatev1.Page]("clusterstate.Page"),
	samples.Of[clusterstatev1.Request]("clusterstate.Request"),
	samples.Of[clusterstatev1.Reply]("clusterstate.Reply"),
	samples.Of[clusterstatev1.Write]("clusterstate.Write"),
	samples.Of[clusterstatev1.BoundTypes]("clusterstate.BoundTypes"),
	samples.Of[clusterstatev1.SchemaRequest]("clusterstate.SchemaRequest"),
	samples.Of[kvv1.Value]("kv.Value"),
}

func (r release) messages(t *testing.T) (m messages) {
	t.Helper()
	readJSON(t, r.path(messagesFile), &m)
	if len(m.Envelopes) == 0 || len(m.Encoded) == 0 {
		t.Fatalf("%s has no messages", r.path(messagesFile))
	}
	return m
}

// TestReleasedDatagrams sends datagrams of the previous release to transports of today. They must receive
// the same envelopes. Released nodes must also understand today's ones, so the encoding must be the
// same.
func TestReleasedDatagrams(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		plain, sealed := previous.openUDP(t, "a")
		for _, recorded := range previous.messages(t).Envelopes {
			recorded.check(t, "plain", plain.deliver(recorded.Plain))
			recorded.check(t, "sealed", sealed.deliver(recorded.Sealed))
		}
	})
}

// check compares the envelope with the one that a transport has received.
func (r recordedEnvelope) check(t *testing.T, format string, received *hearsayv1.Envelope) {
	t.Helper()
	if text, want := samples.JSON(t, received), samples.Compact(t, r.Envelope); text != want {
		t.Errorf("%s datagram with %s has another meaning:\n%s, was\n%s", format, r.Part, text, want)
	}
	if encoded := received.AppendTo(nil); !bytes.HasSuffix(r.Plain, encoded) {
		t.Errorf("%s has another encoding: %x is not the end of %x", r.Part, encoded, r.Plain)
	}
}

// TestReleasedMessages does the same for the messages that are no part of an envelope.
func TestReleasedMessages(t *testing.T) {
	samples.Replay(t, previous.messages(t).Encoded, encodedMessages)
}
