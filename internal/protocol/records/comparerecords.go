package records

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// RecordAnswer is the answer to record fingerprints.
type RecordAnswer struct {
	// Records are records that the sender does not have. They are valid until the next
	// change of the table.
	Records []*Entry
	// Missing are the fingerprints of records that the table does not have.
	Missing []uint32
}

// AnswerRecordFingerprints compares the sender's records with those of the table and stores
// the answer in dst. The records have at most room bytes. The missing fingerprints fit a
// message of size bytes.
func (t *Table) AnswerRecordFingerprints(theirs *hearsayv1.RecordFingerprints, size, room int, dst *RecordAnswer) error {
	buckets := int(theirs.Buckets)
	dst.Records, dst.Missing = dst.Records[:0], dst.Missing[:0]
	if theirs.Buckets > maxBuckets || !isBucketCount(buckets) || theirs.Salt&1 == 0 ||
		len(theirs.Covered) > (buckets+7)/8 {
		return ErrBadFingerprints
	}
	r := &t.scratch.received
	r.set(theirs.Fingerprints)
	// The first bucket depends on the salt, so that incomplete answers differ each time.
	first := int(theirs.Salt >> 32 % maxBuckets)
	for n := range maxBuckets {
		b := (first + n) % maxBuckets
		group := b * buckets / maxBuckets
		isCovered := group/8 < len(theirs.Covered) && theirs.Covered[group/8]&(1<<(group%8)) != 0
		if !isCovered && !r.has(b) {
			continue
		}
		there := r.of(b)
		for i := range t.digest.buckets[b].members {
			m := &t.digest.buckets[b].members[i]
			if there.find(m.shortened(theirs.Salt)) || !isCovered {
				continue
			}
			e := t.entryAt(m.number)
			if size := e.sizeInDelta(); size <= room {
				room -= size
				dst.Records = append(dst.Records, e)
			}
		}
	}
	limit := max(1, (size-SyncRequestOverhead)/4)
	for i, fingerprint := range r.all.sorted {
		if !r.all.isKnown[i] && len(dst.Missing) < limit {
			dst.Missing = append(dst.Missing, fingerprint)
		}
	}
	return nil
}

// maxExamined is the number of members that are examined for the requested fingerprints of a
// bucket. A bucket has more only if the cluster is very large, or if an attacker chooses node
// IDs for one bucket. Then another request, with another salt, finds the others.
const maxExamined = 128

// AnswerSyncRequest appends the requested entries: first those requested by key, then those
// requested by fingerprint. Their records have at most room bytes. Each entry is appended
// once. The entries are valid until the next change of the table.
func (t *Table) AnswerSyncRequest(request *hearsayv1.SyncRequest, room int, dst []*Entry) []*Entry {
	s := &t.scratch
	s.answered.reset(uint32(len(t.entries) * entryBatch))
	add := func(e *Entry) {
		if !s.answered.add(e.number) {
			return
		}
		if size := e.sizeInDelta(); size <= room {
			room -= size
			dst = append(dst, e)
		}
	}
	for _, key := range request.Keys {
		if room < recordOverhead {
			return dst
		}
		if e := t.Lookup(key); e != nil {
			add(e)
		}
	}
	if len(request.Fingerprints) == 0 || request.Salt&1 == 0 {
		return dst
	}
	s.received.set(request.Fingerprints)
	for b := range maxBuckets {
		if !s.received.has(b) {
			continue
		}
		there := s.received.of(b)
		members := t.digest.buckets[b].members
		if len(members) > maxExamined {
			first := int(request.Salt >> 32 % uint64(len(members)-maxExamined+1))
			members = members[first : first+maxExamined]
		}
		for i := range members {
			if there.find(members[i].shortened(request.Salt)) {
				add(t.entryAt(members[i].number))
			}
		}
	}
	return dst
}
