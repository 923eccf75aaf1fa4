package inside

import "github.com/hearsay-gossip/hearsay"

// IsEligible reports whether a member may own shards. Unlike Member.Available, it ignores that a probe has found the
// member's port closed. Nobody can take over the shards until the member is declared dead, and a firewall that rejects
// packets for a moment must not move data.
func IsEligible(m hearsay.Member) bool {
	m.Unreachable = false
	return m.Available()
}
