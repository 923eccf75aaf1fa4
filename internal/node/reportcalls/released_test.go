package reportcalls

import (
	"testing"

	reportsv1 "github.com/hearsay-gossip/hearsay/internal/node/reportcalls/gen/hearsay/reports/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/compat/samples"
)

// TestReleasedProtocol fails if members of a release and of today would misread each other.
func TestReleasedProtocol(t *testing.T) {
	messages := []samples.Kind{
		samples.Of[reportsv1.Request]("Request"),
		samples.Of[reportsv1.Response]("Response"),
	}
	samples.Check(t, compat.Recording(), messages)
	names := compat.Names(samples.Names(t, messages))
	names["method "+method] = "served"
	compat.Check(t, names)
}
