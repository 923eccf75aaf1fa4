package sharded

import (
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// This file recognises the members that are too old to share data with this one: by their release, or because they use the gossip
// lease of release 0.6, which keeps no in-sync sets, or its replication by HTTPS. Such a member is treated as one that runs, but never answers:
//
//   - No message goes to it, and none of its messages is accepted (identity.with). So it has
//     no session, and counts as no replica.
//   - It stays in the placement, whose lease keeps each shard with one leaseholder.
//   - What it publishes about its replicas still counts, so a leaseholder that lacks that data waits.
//
// A member that starts beside it does not become ready, which halts a rolling deployment before the next replica is gone.

// isOldAdvert reports whether an advert is that of release 0.4 or earlier. Release 0.2 publishes an empty one. The advert of
// 0.5 equals that of 0.6, and so does what this package needs of its protocol.
func isOldAdvert(a *advert) bool { return !a.TellsTime }

// replicatesByHTTPS reports whether a member of release 0.6 has only its HTTP server encrypted. It sends no data by calls, and
// must not get any in plaintext.
func (m *member) replicatesByHTTPS() bool { return !isOldAdvert(m.advert) && !m.advert.SyncsByCalls }

// runsService reports whether a member runs a sharded service, rather than only a placement with the same name. Every service
// has a handover, and so publishes the shards for which it is ready.
func (m *member) runsService() bool { return len(m.EncodedAdvert) > 0 || len(m.Ready) > 0 }

// refuseAsOld returns the refusal of a message to or from a member that is too old.
func (m *member) refuseAsOld() error {
	if isOldAdvert(m.advert) {
		return refusef("%v", diagnosis.OfOldMembers([]string{m.ID}))
	}
	if m.replicatesByHTTPS() {
		return refusef("%v", ofHTTPSMembers([]string{m.ID}))
	}
	return refusef("%s is still on the gossip lease: run hearsay doctor", m.ID)
}

// oldMembers returns the finding about the live members that are too old, or nil. The placement reports those on the gossip lease.
func (top *topology) oldMembers() *hearsay.Finding {
	var ofOldRelease, withHTTPS []string
	for _, m := range top.others {
		if m.isTooOld && isOldAdvert(m.advert) {
			ofOldRelease = append(ofOldRelease, m.ID)
		} else if m.replicatesByHTTPS() {
			withHTTPS = append(withHTTPS, m.ID)
		}
	}
	switch {
	case len(ofOldRelease) > 0:
		return new(diagnosis.OfOldMembers(ofOldRelease))
	case len(withHTTPS) > 0:
		return new(ofHTTPSMembers(withHTTPS))
	}
	return nil
}

func ofHTTPSMembers(ids []string) hearsay.Finding {
	return hearsay.Finding{
		Kind:    diagnosis.MemberTooOld,
		Nodes:   ids,
		Problem: "replicates a sharded service by HTTPS, which the members with this release cannot do",
		Remedy:  "start the upgraded members with release 0.6 again, and encrypt the transport of all members before you upgrade",
	}
}

// involvesOldMember reports whether a member that is too old has a replica of the shard, or should get one. The caller holds
// shard.mu.
func (t *tenure) involvesOldMember() bool {
	return slices.ContainsFunc(t.followers, func(f *follower) bool { return f.member.isTooOld })
}

// mayHaveOldMembers reports whether a live member is too old, or the members are not all known yet.
func (top *topology) mayHaveOldMembers() bool {
	return top.view.Freshness == hearsay.FreshnessPending || slices.ContainsFunc(top.others, func(m *member) bool { return m.isTooOld })
}
