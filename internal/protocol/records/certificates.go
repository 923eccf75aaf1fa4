package records

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// certificate is a death certificate: the generation, incarnation and verdict of a
// forgotten member. Only a record with a greater judgement brings the member back.
type certificate struct {
	Subject
	verdict hearsayv1.Verdict
}

// record returns the certificate as a record without an owner part.
func (c *certificate) record(id string) hearsayv1.NodeRecord {
	return record(id, uint64(c.Generation), uint32(c.Incarnation), c.verdict, 0, nil, 0)
}

// certificates contains one death certificate for each forgotten member, up to a limit.
// The certificate that was not used for the longest time is removed first. Then an old
// record can bring its member back once, until the member is declared dead again.
type certificates struct {
	limit int
	// numbers has the number of each key's certificate, which is its index in list, from 1.
	numbers map[uint64]uint32
	list    []certificate
	free    []uint32
	byAge   ageList
}

func newCertificates(limit int) certificates {
	return certificates{
		limit: limit, numbers: make(map[uint64]uint32), list: make([]certificate, 1), byAge: newAgeList(),
	}
}

func (c *certificates) len() int { return len(c.numbers) }

func (c *certificates) find(key uint64) (certificate, bool) {
	number, ok := c.numbers[key]
	return c.list[number], ok
}

// add adds a certificate and replaces the previous one of the same member.
func (c *certificates) add(added certificate) {
	c.remove(added.Key)
	if c.len() >= c.limit {
		c.remove(c.list[c.byAge.oldest()].Key)
	}
	var number uint32
	if last := len(c.free) - 1; last >= 0 {
		number, c.free = c.free[last], c.free[:last]
	} else {
		number = uint32(len(c.list))
		c.list = append(c.list, certificate{})
		c.byAge.reserve(int(number))
	}
	c.list[number] = added
	c.numbers[added.Key] = number
	c.byAge.add(number)
}

// markUsed makes an existing certificate the newest.
func (c *certificates) markUsed(key uint64) {
	number := c.numbers[key]
	c.byAge.remove(number)
	c.byAge.add(number)
}

// remove removes the certificate of a member, if there is one.
func (c *certificates) remove(key uint64) {
	number, ok := c.numbers[key]
	if !ok {
		return
	}
	c.byAge.remove(number)
	delete(c.numbers, key)
	c.free = append(c.free, number)
}
