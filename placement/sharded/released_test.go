package sharded

import (
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/compat/samples"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// releasedMessages has each message that travels or is stored on its own.
var releasedMessages = []samples.Kind{
	samples.Of[shardedv1.Annex]("Annex"),
	samples.Of[shardedv1.Sync]("Sync"),
	samples.Of[shardedv1.SyncReply]("SyncReply"),
	samples.Of[shardedv1.Piece]("Piece"),
	samples.Of[shardedv1.KeyCall]("KeyCall"),
	samples.Of[shardedv1.KeyAnswer]("KeyAnswer"),
	samples.Of[shardedv1.KeyBatch]("KeyBatch"),
	samples.Of[shardedv1.KeyAnswers]("KeyAnswers"),
	samples.Of[shardedv1.HTTPCall]("HTTPCall"),
	samples.Of[shardedv1.HTTPAnswer]("HTTPAnswer"),
	samples.Of[shardedv1.RequestHead]("RequestHead"),
	samples.Of[shardedv1.ResponseHead]("ResponseHead"),
	samples.Of[shardedv1.InSyncSet]("InSyncSet").Stored(),
	samples.Of[shardedv1.Epoch]("Epoch").Stored(),
	samples.Of[shardedv1.KeyNote]("KeyNote").Stored(),
	samples.Of[shardedv1.MemberNote]("MemberNote").Stored(),
	samples.Of[shardedv1.MapValue]("MapValue").Stored(),
	samples.Of[shardedv1.MapPut]("MapPut"),
	samples.Of[shardedv1.MapWritten]("MapWritten"),
	samples.Of[shardedv1.MapScan]("MapScan"),
	samples.Of[shardedv1.MapPage]("MapPage"),
	samples.Of[shardedv1.MapFrame]("MapFrame").Stored(),
	samples.Of[shardedv1.Clock]("Clock"),
}

// TestReleasedProtocol fails if members of a release and of today would misread each other.
func TestReleasedProtocol(t *testing.T) {
	samples.Check(t, compat.Recording(), releasedMessages)
	names := compat.Names(samples.Names(t, releasedMessages))
	for _, method := range []string{getMethod, putMethod, createMethod, deleteMethod, scanMethod, updatePrefix,
		putIfMethod, deleteIfMethod, changesMethod, syncMethod, keyMethod, pollMethod, batchMethod, httpMethod, pieceMethod, clockMethod} {
		names["method "+method] = "served"
	}
	names["format of notes with a quorum"] = fmt.Sprint(quorumNoteFormat)
	compat.Check(t, names)
}
