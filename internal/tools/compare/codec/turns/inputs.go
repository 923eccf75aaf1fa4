package turns

// This file has a small and a large input for the gossip message, with the fields that a node commonly sets.

import (
	"fmt"
	"strings"
)

// Gossip compares the codecs on hearsay.v1.Envelope. The large input fills most of a datagram.
func Gossip[O, T any, PO Ours[O], PT Theirs[T]]() ([]Row, error) {
	return compare[O, T, PO, PT](gossip(1, 0), gossip(10, 0))
}

// ReusedGossip compares them on decoding into an envelope that had the changes of other members.
func ReusedGossip[O, T any, PO Ours[O], PT Pooled[T]]() ([]Row, error) {
	return compareReuse[O, T, PO, PT]([2]input{gossip(1, 0), gossip(1, 20)}, [2]input{gossip(10, 0), gossip(10, 20)})
}

// joined returns the texts of the numbers below count.
func joined(count int, text func(i int) string) string {
	var all strings.Builder
	for i := range count {
		all.WriteString(text(i) + "\n")
	}
	return all.String()
}

func counted(count int, noun string) string {
	if count == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", count, noun)
}

// gossip returns an envelope with count records and as many changes of state. first is the number of the first member.
func gossip(count, first int) input {
	records := joined(count, func(i int) string {
		// The owner's part is encoded already: an endpoint, a status, the wire versions and a zone.
		const owner = `\x0a\x0e\x0a\x03udp\x12\x04\x0a\x00\x00\x%02x\x18\x8a\x3e\x10\x02\x18\x01\x20\x01\x32\x05eu-1a`
		return fmt.Sprintf(`records {id: "node-%05d.dc1" generation: %d incarnation: 3 version: %d state_version: 40
			owner: "`+owner+`"}`, first+i, 0xdecade00+first+i, 7+i, first+i)
	})
	changes := joined(count, func(i int) string {
		return fmt.Sprintf(`changes {field: 2 key: "service-%03d" version: %d value: "weight=%03d,zone=eu-1a"}`, first+i, 41+i, first+i)
	})
	return input{"Gossip, " + counted(count, "record") + " and " + counted(count, "change"), fmt.Sprintf(`
		sender: 0x1122334455667788 generation: 0xdecade00 incarnation: 3 sequence: %d digest: 0x0123456789abcdef
		delta {from: 4711 to: %d %s}
		state {owner: 0x1122334455667788 generation: 0xdecade00 type: 0xfeedface from: 40 to: %d %s}`,
		1000+first, 4711+count, records, 40+count, changes)}
}
