package dns

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/hearsay-gossip/hearsay"
)

const (
	// ttl is the time in seconds for which a client may keep an answer, also a negative one.
	ttl = 1
	// maxQueryBytes is the largest query, and maxDatagramBytes the largest answer over UDP.
	maxQueryBytes    = 4096
	maxDatagramBytes = 8192
	headerBytes      = 12
	// minRecordBytes is the size of an A record, the smallest one.
	minRecordBytes = 16
	// maxPointer is the last offset in a message to which a compressed name can refer.
	maxPointer = 1<<14 - 1
)

// route is the way on which a query has come.
type route int

const (
	overTCP route = iota
	// overAllowedUDP is for queries from loopback and the allowed networks, and overUDP for all others.
	overAllowedUDP
	overUDP
)

// respond returns the answer to a query, or nil if it gets none.
//
// The sender of a datagram may be forged. So the answer to another network is never larger than the query: where
// records would be, it has the bit TC, which sends the client to TCP.
func (z *zone) respond(packet []byte, by route) []byte {
	var query dns.Msg
	err := query.Unpack(packet)
	if len(packet) < headerBytes || query.Response {
		return nil // an answer to an answer could begin a loop
	}
	answer := new(dns.Msg).SetReply(&query)
	if options := query.IsEdns0(); options != nil && err == nil {
		answer.SetEdns0(maxQueryBytes, options.Do())
	}
	answering := 0
	if err != nil {
		answer.Question, answer.Rcode = nil, dns.RcodeFormatError
	} else {
		answer.Rcode = z.check(&query)
		if answer.Rcode == dns.RcodeSuccess {
			answering = z.resolve(answer, by, sizeFor(&query, by))
		}
	}
	z.fit(answer, by, sizeFor(&query, by), answering)
	packed, err := answer.Pack()
	if err != nil || by == overUDP && len(packed) > len(packet) { // a compressed name in the question can grow
		return nil
	}
	return packed
}

// check returns the code for a query that the zone does not answer, or RcodeSuccess.
func (z *zone) check(query *dns.Msg) int {
	options := slices.DeleteFunc(slices.Clone(query.Extra), func(r dns.RR) bool { return r.Header().Rrtype != dns.TypeOPT })
	switch {
	case len(options) > 1 || len(options) == 1 && options[0].Header().Name != ".":
		return dns.RcodeFormatError
	case len(options) == 1 && query.IsEdns0().Version() != 0:
		return dns.RcodeBadVers
	case query.Opcode != dns.OpcodeQuery:
		return dns.RcodeNotImplemented
	case len(query.Question) != 1 || query.Question[0].Qclass == 0: // Unpack accepts a question that is cut off
		return dns.RcodeFormatError
	}
	switch q := query.Question[0]; {
	case q.Qclass != dns.ClassINET && q.Qclass != dns.ClassANY, q.Qtype == dns.TypeAXFR, q.Qtype == dns.TypeIXFR, !dns.IsSubDomain(z.domain, q.Name):
		return dns.RcodeRefused
	}
	return dns.RcodeSuccess
}

// sizeFor returns the largest size of the answer to a query.
func sizeFor(query *dns.Msg, by route) int {
	switch options := query.IsEdns0(); {
	case by == overTCP:
		return dns.MaxMsgSize
	case options != nil:
		return min(max(int(options.UDPSize()), dns.MinMsgSize), maxDatagramBytes)
	}
	return dns.MinMsgSize
}

// resolve answers a question in the domain. Only a current zone denies a name, because clients then drop all its members.
// It returns the result of fill.
func (z *zone) resolve(answer *dns.Msg, by route, size int) (answering int) {
	z.awaitFirstRoster()
	switch z.lastFreshness() {
	case hearsay.FreshnessPending:
		answer.Rcode = dns.RcodeServerFailure
		addExtendedError(answer, by, dns.ExtendedErrorCodeNotReady)
	case hearsay.FreshnessStale:
		answering = z.fill(answer, by, size)
		if answer.Rcode == dns.RcodeNameError {
			answer.Rcode, answer.Authoritative, answer.Ns = dns.RcodeServerFailure, false, nil
			addExtendedError(answer, by, dns.ExtendedErrorCodeNoReachableAuthority)
		} else {
			addExtendedError(answer, by, dns.ExtendedErrorCodeStaleAnswer)
		}
	default:
		answering = z.fill(answer, by, size)
	}
	return answering
}

// addExtendedError adds a code of RFC 8914, if the client uses EDNS and the answer may be larger than its query.
func addExtendedError(answer *dns.Msg, by route, code uint16) {
	if options := answer.IsEdns0(); options != nil && by != overUDP {
		options.Option = append(options.Option, &dns.EDNS0_EDE{InfoCode: code})
	}
}

// fill adds the records to the answer for a question in the domain. They can be more than fit into size.
// Those of members that answer come first, and fill returns their number.
func (z *zone) fill(answer *dns.Msg, by route, size int) (answering int) {
	answer.Authoritative = true
	if by == overUDP {
		answer.Truncated = true
		return 0
	}
	q := answer.Question[0]
	name := strings.ToLower(q.Name) // Unpack has escaped all bytes that are not ASCII
	f := z.lookup(name, q.Qtype, size/minRecordBytes+1)
	switch {
	case name == z.domain && (q.Qtype == dns.TypeSOA || q.Qtype == dns.TypeANY):
		answer.Answer = []dns.RR{z.soa(q.Name, f.serial)}
	case name == z.domain && q.Qtype == dns.TypeNS:
		answer.Answer = []dns.RR{&dns.NS{Hdr: header(q.Name, dns.TypeNS), Ns: z.domain}}
	case len(f.records) == 0:
		answer.Ns = []dns.RR{z.soa(z.domain, f.serial)}
		if !f.exists {
			answer.Rcode = dns.RcodeNameError
		}
	}
	for i, r := range f.records {
		if r.target == "" {
			answer.Answer = append(answer.Answer, addressRecord(q.Name, r.address.Addr()))
			continue
		}
		priority := uint16(1)
		if f.answering > 0 && i >= f.answering { // clients of SRV ignore the order
			priority = 2
		}
		answer.Answer = append(answer.Answer, &dns.SRV{Hdr: header(q.Name, dns.TypeSRV), Priority: priority, Weight: 1, Port: r.address.Port(), Target: r.target})
		answer.Extra = append(answer.Extra, addressRecord(r.target, r.address.Addr()))
	}
	return f.answering
}

// fit removes the records that exceed size, and shuffles the others. The first ones, as many as answering, stay in front.
//
// The addresses of targets are optional, so their loss is no truncation (RFC 2181, section 9). Nor is any loss over TCP:
// the client has no better way to ask.
func (z *zone) fit(answer *dns.Msg, by route, size, answering int) {
	required, isTruncated := len(answer.Answer)+len(answer.Ns), answer.Truncated
	answer.Truncate(size)
	answering = min(answering, len(answer.Answer))
	z.order.shuffle(answer.Answer[:answering])
	z.order.shuffle(answer.Answer[answering:])
	if size > maxPointer {
		answer.Truncate(size) // the order decides which names of targets can be compressed
	}
	answer.Truncated = isTruncated || by != overTCP && len(answer.Answer)+len(answer.Ns) < required
	answer.Compress = true
}

func header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttl}
}

func addressRecord(name string, ip netip.Addr) dns.RR {
	if ip.Is4() {
		return &dns.A{Hdr: header(name, dns.TypeA), A: ip.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(name, dns.TypeAAAA), AAAA: ip.AsSlice()}
}

// soa returns the SOA record, with the values of RFC 6303 for a local zone.
func (z *zone) soa(name string, serial uint32) dns.RR {
	return &dns.SOA{Hdr: header(name, dns.TypeSOA), Ns: z.domain, Mbox: "nobody.invalid.", Serial: serial, Refresh: 3600, Retry: 1200, Expire: 604800, Minttl: ttl}
}
