package quorum

import (
	"slices"

	"github.com/hearsay-gossip/hearsay"
)

// This file tells voters whose certificates have expired from lost ones. Certificates that were issued together expire together,
// and the general remedy would lead to a recovery, although no vote is lost. findings.go calls it under Group.mu.

// withExpiredCertificate returns those of the members whose certificate has expired, sorted.
func (g *Group) withExpiredCertificate(members []string) []string {
	if g.runtime.ExpiredPeers == nil {
		return nil
	}
	expired := slices.DeleteFunc(g.runtime.ExpiredPeers(), func(id string) bool { return !slices.Contains(members, id) })
	slices.Sort(expired)
	return slices.Compact(expired)
}

// expiredVoters returns the members that have a vote and an expired certificate.
func (g *Group) expiredVoters() []string {
	var members []string
	for _, v := range g.session.voters {
		members = append(members, v.Member)
	}
	return g.withExpiredCertificate(members)
}

// expiredCertificateFinding returns the finding for a problem that these members cause.
func (g *Group) expiredCertificateFinding(kind, problem string, members []string) *hearsay.Finding {
	return g.finding(kind, problem+", and the certificates of these members have expired: "+list(members),
		"renew their certificates, and start those that have stopped with their data directories; the quorum then resumes by itself")
}
