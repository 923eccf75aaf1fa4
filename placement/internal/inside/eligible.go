package inside

import "github.com/hearsay-gossip/hearsay"

// IsEligible reports whether a member may own shards. Unlike Member.Available, it ignores a closed port: nobody can take the
// shards before the verdict, and a firewall that rejects for a moment must move no data.
func IsEligible(m hearsay.Member) bool {
	m.Unreachable = false
	return m.Available()
}
