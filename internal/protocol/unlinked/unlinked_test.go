package unlinked

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/hearsay-gossip/hearsay/state"
)

// The test reads the sources of the schemas, because the quorum's generated code is internal to that package.
func TestNumbersMatchTheSchemas(t *testing.T) {
	read := func(name string) string {
		source, err := os.ReadFile("../../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(source)
	}
	quorum := read("quorum/internal/schema/hearsay/quorum/v1/group.proto")
	clusterState := read("schema/hearsay/clusterstate/v1/clusterstate.proto")
	placement := read("schema/hearsay/v1/placement.proto")
	for _, row := range []struct {
		source, parent, field string
		number                int
		stateType             uint32 // 0 unless the parent is a type of member state
	}{
		{quorum, "Advert", "uint64 stored_group", advertStoredGroup, QuorumAdvertType},
		{quorum, "Advert", "Presence presence", advertPresence, QuorumAdvertType},
		{quorum, "Presence", "Charter charter", presenceCharter, 0},
		{quorum, "Charter", "fixed64 lineage", charterLineage, 0},
		{quorum, "Charter", "int64 founded_at", charterFoundedAt, 0},
		{quorum, "Record", "Identity identity", recordIdentity, 0},
		{quorum, "Identity", "string member", identityMember, 0},
		{quorum, "Identity", "Charter charter", identityCharter, 0},
		{quorum, "Charter", "fixed64 group", charterGroup, 0},
		{clusterState, "Participation", "Storage storage", participationStorage, ClusterStateAdvertType},
		{clusterState, "Storage", "STORAGE_MEMORY", storageMemory, 0},
		{placement, "PlacementState", "map<string, PlacementSettings> placements", statePlacements, PlacementAdvertType},
		{placement, "PlacementSettings", "uint32 rule", settingsRule, 0},
		{placement, "PlacementSettings", "bytes ready", settingsReady, 0},
	} {
		body := regexp.MustCompile(`(?ms)^(message|enum) ` + row.parent + ` \{.*?^\}`).FindString(row.source)
		if !regexp.MustCompile(fmt.Sprintf(`(?m)^ +%s = %d\b`, row.field, row.number)).MatchString(body) {
			t.Errorf("%s lacks %s = %d", row.parent, row.field, row.number)
		}
		name := regexp.MustCompile(`(?m)^package (.*);`).FindStringSubmatch(row.source)[1] + "." + row.parent
		if row.stateType != 0 && row.stateType != state.TypeID(name) {
			t.Errorf("the node has another type ID for %s", name)
		}
	}
}
