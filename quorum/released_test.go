package quorum

import (
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	recorded "github.com/hearsay-gossip/hearsay/internal/test/compat/samples"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// releasedMessages has each message that travels or is stored on its own.
var releasedMessages = []recorded.Kind{
	recorded.Of[quorumv1.Advert]("Advert"),
	recorded.Of[quorumv1.Batch]("Batch"),
	recorded.Of[quorumv1.Renewal]("Renewal"),
	recorded.Of[quorumv1.Lease]("Lease"),
	recorded.Of[quorumv1.Inquiry]("Inquiry"),
	recorded.Of[quorumv1.Overview]("Overview"),
	recorded.Of[quorumv1.Access]("Access"),
	recorded.Of[quorumv1.Accessed]("Accessed"),
	recorded.Of[quorumv1.Record]("Record"),
	recorded.Of[quorumv1.Command]("Command"),
	recorded.Of[quorumv1.Snapshot]("Snapshot"),
}

// TestReleasedProtocol fails if members of a release and of today would misread each other.
func TestReleasedProtocol(t *testing.T) {
	recorded.Check(t, compat.Recording(), releasedMessages)
	names := compat.Names(recorded.Names(t, releasedMessages))
	for _, method := range []interface{ Name() string }{raftMethod, renewMethod, inquireMethod, accessMethod, wakeMethod} {
		names["method "+method.Name()] = "served"
	}
	names["version of the protocol"] = fmt.Sprint("at least ", protocolVersion)
	names["version with long leases"] = fmt.Sprint(versionLongLeases)
	names["version with freeing"] = fmt.Sprint(versionFreeing)
	compat.Check(t, names)
}
