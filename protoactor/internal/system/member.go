package system

import "github.com/hearsay-gossip/hearsay"

// HostsActors reports whether the system of a member belongs in the topology. Unlike Member.Available, it waits for the
// verdict after a closed port: behind a firewall that rejects for a moment, the member's actors still run.
func HostsActors(m hearsay.Member) bool {
	return (m.Status == hearsay.StatusUp || m.Status == hearsay.StatusSuspect) && m.Health != hearsay.HealthUnhealthy
}
