package discard

import (
	"testing"

	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/compat/samples"
)

// TestReleasedProtocol fails if members of a release and of today would misread each other.
func TestReleasedProtocol(t *testing.T) {
	messages := []samples.Kind{
		samples.Of[discardv1.Question]("Question"),
		samples.Of[discardv1.Answer]("Answer"),
		samples.Of[discardv1.Departures]("Departures").Stored(),
	}
	samples.Check(t, compat.Recording(), messages)
	names := compat.Names(samples.Names(t, messages))
	names["method "+Method] = "served"
	names["method "+departuresMethod] = "served"
	compat.Check(t, names)
}
