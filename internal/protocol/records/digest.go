package records

import (
	"fmt"
	"iter"
)

// maxBuckets is the number of buckets for which a table maintains fingerprints. A message
// contains at most as many.
const maxBuckets = 256

// digest contains sums, modulo 2⁶⁴, of hashes of the live members. When a member changes,
// its old hash is subtracted and its new hash is added, which takes constant time and is
// independent of the order. A sum is used instead of an xor, in which two equal hashes
// would cancel out.
type digest struct {
	// total is the sum of all record fingerprints, and view that of the view hashes.
	total, view uint64
	// buckets that never had a member are one and the same, which saves most of their memory in a small cluster.
	buckets *[maxBuckets]*bucket
	// isShared: other digests use the same buckets. They are copied before a change.
	isShared bool
}

// bucket has the live members whose keys have the same upper byte.
type bucket struct {
	// sum is the sum of their record fingerprints.
	sum     uint64
	members []bucketMember
}

// bucketMember is a live member, by the number of its entry, and its part of the sum.
// Comparisons read the fingerprints of many members, which are therefore adjacent in memory.
type bucketMember struct {
	fingerprint uint64
	number      uint32
	bucket      uint32
}

func newDigest() digest {
	buckets, unused := new([maxBuckets]*bucket), new(bucket)
	for i := range buckets {
		buckets[i] = unused
	}
	return digest{buckets: buckets}
}

func (d *digest) bucketOf(key uint64) *bucket { return d.buckets[key>>56] }

// unshare copies shared buckets before a change.
func (d *digest) unshare() {
	if !d.isShared {
		return
	}
	buckets, copies := *d.buckets, make([]bucket, maxBuckets)
	all := make([]bucketMember, 0, bucketGroup(buckets[:]).count())
	for i := range buckets {
		first := len(all)
		all = append(all, buckets[i].members...)
		copies[i] = bucket{buckets[i].sum, all[first:len(all):len(all)]}
		buckets[i] = &copies[i]
	}
	d.buckets, d.isShared = &buckets, false
}

// add adds a live member. view is its view hash.
func (d *digest) add(e *Entry, fingerprint, view uint64) {
	d.unshare()
	b := d.bucketOf(e.key)
	if b.members == nil {
		b = new(bucket)
		d.buckets[e.key>>56] = b
	}
	e.inBucket = uint32(len(b.members))
	b.members = append(b.members, bucketMember{number: e.number, bucket: uint32(e.key >> 56)})
	d.update(e, fingerprint)
	d.view += view
}

// remove removes a member. view is its view hash. The last member of the bucket takes its place.
// remove returns the number of that member's entry, or 0 if the removed one was the last.
func (d *digest) remove(e *Entry, view uint64) (moved uint32) {
	d.update(e, 0)
	d.view -= view
	b := d.bucketOf(e.key)
	b.members = removeAt(b.members, int(e.inBucket))
	if int(e.inBucket) < len(b.members) {
		return b.members[e.inBucket].number
	}
	return 0
}

// update replaces the fingerprint of a live member.
func (d *digest) update(e *Entry, fingerprint uint64) {
	d.unshare()
	b := d.bucketOf(e.key)
	m := &b.members[e.inBucket]
	b.sum += fingerprint - m.fingerprint
	d.total += fingerprint - m.fingerprint
	m.fingerprint = fingerprint
}

// fingerprint returns the fingerprint of a live member.
func (d *digest) fingerprint(e *Entry) uint64 {
	return d.bucketOf(e.key).members[e.inBucket].fingerprint
}

// group returns bucket i of count buckets. If count is less than maxBuckets, each bucket
// consists of adjacent smaller ones.
func (d *digest) group(i, count int) bucketGroup {
	width := maxBuckets / count
	return d.buckets[i*width : (i+1)*width]
}

// bucketGroup are adjacent buckets that a message treats as one.
type bucketGroup []*bucket

// fingerprint returns the fingerprint of all members.
func (g bucketGroup) fingerprint() uint64 {
	var sum uint64
	for i := range g {
		sum += g[i].sum
	}
	return sum
}

func (g bucketGroup) count() int {
	count := 0
	for i := range g {
		count += len(g[i].members)
	}
	return count
}

// from returns all members, beginning at number first. After the last one it continues with
// the first.
func (g bucketGroup) from(first int) iter.Seq[*bucketMember] {
	return func(yield func(*bucketMember) bool) {
		i := 0
		for ; first > 0 && first >= len(g[i].members); i++ {
			first -= len(g[i].members)
		}
		for n := range len(g) + 1 {
			members := g[(i+n)%len(g)].members
			switch n {
			case 0:
				members = members[first:]
			case len(g):
				members = members[:first]
			}
			for j := range members {
				if !yield(&members[j]) {
					return
				}
			}
		}
	}
}

// removeAt removes an element. The last one takes its place.
func removeAt[T any](list []T, i int) []T {
	last := len(list) - 1
	list[i] = list[last]
	clear(list[last:])
	return list[:last]
}

// Digest returns the hash of all live members. Equal digests mean equal live members.
func (t *Table) Digest() uint64 { return t.digest.total }

// DigestWithout returns the digest of the table without one member.
func (t *Table) DigestWithout(key uint64) uint64 {
	if e := t.Lookup(key); e != nil && e.Live() {
		return t.digest.total - t.digest.fingerprint(e)
	}
	return t.digest.total
}

// ViewHash returns the hash of the IDs, generations and owner parts of all members that users
// see live. Unlike the digest, it ignores refutations and replicated state.
func (t *Table) ViewHash() uint64 { return t.digest.view }

// ViewHashOf returns the part of ViewHash that belongs to a member with this profile and
// without a verdict. It is 0 for a member that delays its return.
func (t *Table) ViewHashOf(p *Profile) uint64 {
	if !p.OwnStatus().Live() {
		return 0
	}
	return t.profileHash(p)
}

// profileHash returns the hash of a profile. It is not stored, to save 8 bytes for each
// member.
func (t *Table) profileHash(p *Profile) uint64 {
	return viewHash(t.seed, p.id, p.generation, p.Owner())
}

// fingerprintOf computes the record fingerprint of a live member.
func (t *Table) fingerprintOf(e *Entry) uint64 { return e.fingerprint(t.profileHash(e.profile)) }

// fingerprint computes the record fingerprint from the hash of the profile.
func (e *Entry) fingerprint(profileHash uint64) uint64 {
	var contents uint64
	if e.state != nil {
		contents = e.state.Hash()
	}
	return recordFingerprint(profileHash, e.incarnation, e.version, e.ContiguousVersion(), contents)
}

// addToDigest adds a live member to the digest.
func (t *Table) addToDigest(e *Entry) {
	hash := t.profileHash(e.profile)
	view := hash
	if !e.OwnStatus().Live() {
		view = 0
	}
	t.digest.add(e, e.fingerprint(hash), view)
}

// removeFromDigest removes a live member from the digest, before it changes.
func (t *Table) removeFromDigest(e *Entry) {
	if moved := t.digest.remove(e, t.ViewHashOf(e.profile)); moved != 0 {
		t.entryAt(moved).inBucket = e.inBucket
	}
}

// VerifyDigest computes the digest, the bucket fingerprints and the view hash again from
// all records. It returns an error if the maintained ones differ. Tests call it.
func (t *Table) VerifyDigest() error {
	var total, view uint64
	var buckets, counts [maxBuckets]uint64
	for e := range t.All() {
		if e.Live() {
			fingerprint := t.fingerprintOf(e)
			if t.digest.fingerprint(e) != fingerprint {
				return fmt.Errorf("fingerprint of %s is %x, want %x", e.ID(), t.digest.fingerprint(e), fingerprint)
			}
			total += fingerprint
			view += t.ViewHashOf(e.profile)
			buckets[e.key>>56] += fingerprint
			counts[e.key>>56]++
		}
	}
	if total != t.digest.total || view != t.digest.view {
		return fmt.Errorf("digest %x, view hash %x; want %x, %x", t.digest.total, t.digest.view, total, view)
	}
	for i := range t.digest.buckets {
		if b := t.digest.buckets[i]; b.sum != buckets[i] || len(b.members) != int(counts[i]) {
			return fmt.Errorf("bucket %d: %d members with fingerprint %x; want %d, %x", i, len(b.members), b.sum, counts[i], buckets[i])
		}
	}
	return nil
}
