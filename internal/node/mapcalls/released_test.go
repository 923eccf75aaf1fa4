package mapcalls

import (
	"fmt"
	"testing"

	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/compat/samples"
)

// releasedMessages has each message that travels on its own.
var releasedMessages = []samples.Kind{
	samples.Of[mapsv1.Request]("Request"),
	samples.Of[mapsv1.Response]("Response"),
}

// TestReleasedProtocol fails if members of a release and of today would misread each other.
func TestReleasedProtocol(t *testing.T) {
	samples.Check(t, compat.Recording(), releasedMessages)
	names := compat.Names(samples.Names(t, releasedMessages))
	for _, method := range []string{List, Schema, Get, Scan, Put, Delete, Range, PutIf, DeleteIf, Poll} {
		names["method "+method] = "served"
	}
	names["code of a map that does not run"] = fmt.Sprint(CodeNotRunning)
	names["code of unconfirmed writes"] = fmt.Sprint(CodeUnconfirmed)
	names["bytes of a key"] = fmt.Sprint("at least ", MaxKeyBytes)
	names["bytes of a value"] = fmt.Sprint("at least ", MaxValueBytes)
	compat.Check(t, names)
}
