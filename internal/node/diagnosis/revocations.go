package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/transport"
)

// settingRevocations is the setting by which members compare their revocation lists. One member without the current list
// lets a revoked host into the cluster.
const settingRevocations = "the revocation list"

// reportRevocations adds that setting to the report of a node with certificates.
func reportRevocations(r *hearsayv1.Report, info transport.Info) {
	if value := revocationsOf(info); value != "" {
		r.Settings[settingRevocations] = value
	}
}

// revocationsOf returns the value of that setting, which is empty for a node without certificates.
func revocationsOf(info transport.Info) string {
	var summaries []string
	for _, part := range info.ByNetwork() {
		if slices.ContainsFunc(part.Keys, isAuthority) {
			summaries = append(summaries, cmp.Or(part.Revocations, "none"))
		}
	}
	slices.Sort(summaries)
	return strings.Join(slices.Compact(summaries), " and ")
}

// findRevoked names the members whose certificate is revoked. Once they are forgotten, their attempts to connect are no problem.
func (f *Facts) findRevoked(l *findings, p transport.Problem) {
	for _, m := range f.known() {
		if m.Reaped || !isAtOneOf(m, p.Peers) || f.hasCertificateOf(m.ID) {
			continue
		}
		remedy := "to remove it from the member list: " + forget([]string{m.ID})
		if m.Status.Live() {
			remedy = "it stays a member until all others have the revocation list: install it on each"
		}
		*l = append(*l, finding(PeerRefused, refusedPrefix+"its certificate is revoked", remedy, m.ID).in(caseRevoked))
	}
}

// hasCertificateOf reports whether a member is this node, or is connected, as it is once it has a new certificate.
func (f *Facts) hasCertificateOf(id string) bool {
	for _, part := range f.Transport.ByNetwork() {
		if slices.ContainsFunc(part.Keys, func(key transport.Key) bool { return key.NodeID == id }) {
			return true
		}
	}
	return false
}

// withoutReadmitted returns the findings of a report, except for the revoked hosts that have a new certificate. Their reporter may
// not have seen that yet. If this node has the same list and accepts a host, so will the reporter.
func (f *Facts) withoutReadmitted(r *hearsayv1.Report) (kept []Finding) {
	mayBeRevoked := slices.ContainsFunc(f.Problems, func(p transport.Problem) bool { return p.Kind == transport.ProblemExpiry })
	hasSameList := r.Settings[settingRevocations] == revocationsOf(f.Transport)
	for _, reported := range r.Findings {
		found := findingOf(reported)
		isAccepted := f.hasCertificateOf(reported.Node) && !(reported.Node == f.View.Self && mayBeRevoked)
		if found.Case != caseRevoked || !hasSameList || !isAccepted {
			kept = append(kept, found)
		}
	}
	return kept
}

// dropForgottenRevoked removes the revoked hosts that other members still report just after this node has forgotten them.
func (f *Facts) dropForgottenRevoked(l *findings) {
	others := f.others()
	*l = slices.DeleteFunc(*l, func(found Finding) bool {
		if found.Case != caseRevoked || len(found.Nodes) != 1 {
			return false
		}
		id := found.Nodes[0]
		return id != f.View.Self && !slices.Contains(others, id)
	})
}
