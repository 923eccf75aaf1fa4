package topic

import (
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/compat/samples"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// releasedMessages has each message that travels or is stored on its own.
var releasedMessages = []samples.Kind{
	samples.Of[topicv1.State]("State"),
	samples.Of[topicv1.Batch]("Batch"),
}

// TestReleasedProtocol fails if members of a release and of today would misread each other.
func TestReleasedProtocol(t *testing.T) {
	samples.Check(t, compat.Recording(), releasedMessages)
	names := compat.Names(samples.Names(t, releasedMessages))
	names["method "+deliverMethod] = "served"
	plain, plainErr := Bytes("plain").codec.encode(new([]byte("text")))
	typed, typedErr := New[wire.StringValue]("typed").codec.encode(&wire.StringValue{Value: "text"})
	if plainErr != nil || typedErr != nil {
		t.Fatal(plainErr, typedErr)
	}
	names["record of bytes"] = fmt.Sprintf("%x", plain)
	names["record of a message"] = fmt.Sprintf("%x", typed)
	addDescription(t, names)
	compat.Check(t, names)
}

// addDescription adds how a member tells the type of a topic.
func addDescription(t *testing.T, names compat.Names) {
	h := &hub{described: map[string]describedTopic{"typed": {description: description{set: "set", message: "app.v1.Job"}}}}
	response, err := h.handleDescribe(t.Context(), []byte("\x04typed"))
	if err != nil {
		t.Fatal(err)
	}
	names["method "+describeMethod] = "served"
	names["description from the offset 4"] = fmt.Sprintf("%x", response)
}
