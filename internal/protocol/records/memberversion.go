package records

import (
	"cmp"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// MemberVersion returns how much the table has of the node.
func (e *Entry) MemberVersion() hearsayv1.MemberVersion {
	return hearsayv1.MemberVersion{
		Key: e.key, Generation: uint64(e.generation), Incarnation: uint32(e.incarnation), Verdict: e.verdict,
		Version: e.version, ContiguousVersion: e.ContiguousVersion(),
	}
}

// MemberVersions returns the versions of all entries, in the order of their keys.
func (t *Table) MemberVersions() []hearsayv1.MemberVersion {
	all := make([]hearsayv1.MemberVersion, 0, t.Len())
	for e := range t.All() {
		all = append(all, e.MemberVersion())
	}
	slices.SortFunc(all, func(a, b hearsayv1.MemberVersion) int { return cmp.Compare(a.Key, b.Key) })
	return all
}

// Has reports whether the table has a version of a member, or a later one. Of a member that is gone, only the
// verdict counts, and a table that has never known it lacks nothing.
func (t *Table) Has(v *hearsayv1.MemberVersion) bool {
	wanted, e := Generation(v.Generation), t.Lookup(v.Key)
	if e == nil {
		c, _ := t.certificates.find(v.Key)
		return v.Verdict != hearsayv1.VerdictNone ||
			cmp.Or(cmp.Compare(c.Generation, wanted), compareJudgement(uint32(c.Incarnation), c.verdict, v.Incarnation, v.Verdict)) >= 0
	}
	hasState := !e.Live() || e.ContiguousVersion() >= v.ContiguousVersion
	switch {
	case e.generation > wanted:
		return hasState || !e.generation.SameRun(wanted)
	case !e.Live() && v.Verdict != hearsayv1.VerdictNone:
		return true
	}
	return e.generation == wanted && compareJudgement(uint32(e.incarnation), e.verdict, v.Incarnation, v.Verdict) >= 0 &&
		hasState && (!e.Live() || e.version >= v.Version)
}

// BucketSet has one bit for each bucket.
type BucketSet [maxBuckets / 8]byte

// HasKey reports whether the bucket of a key is in the set.
func (s *BucketSet) HasKey(key uint64) bool { return s[key>>59]&(1<<(key>>56%8)) != 0 }

// EqualBuckets returns the buckets in which the table has the same live members as the sender of the fingerprints.
func (t *Table) EqualBuckets(theirs *hearsayv1.BucketFingerprints) (equal BucketSet) {
	count := len(theirs.Fingerprints)
	if !isBucketCount(count) || theirs.Salt&1 == 0 {
		return equal
	}
	for b := range maxBuckets {
		if group := b * count / maxBuckets; shorten(t.digest.group(group, count).fingerprint(), theirs.Salt) == theirs.Fingerprints[group] {
			equal[b/8] |= 1 << (b % 8)
		}
	}
	return equal
}
