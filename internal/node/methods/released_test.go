package methods

import (
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/wire"
)

// TestReleasedTrailer fails if members of a release and of today would no longer compare the types of a call. A mixed cluster
// does not show that, because a receiver ignores a trailer that it cannot read.
func TestReleasedTrailer(t *testing.T) {
	const method = "app.v1.Worker/Run"
	types := TypesOf(Signature{Name: method, Request: new(wire.Timestamp), Response: new(wire.StringValue)})
	ctx := WithOutlines(WithHeader(t.Context(), "tenant", "7"), method, types.Outlines())
	encoded, err := EncodedHeaders(withTrailer(ctx, method, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	compat.Check(t, compat.Names{"headers of a typed call": fmt.Sprintf("%x", encoded)})
}
