package membership

import (
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// minJoinBytes is the minimum size of a Join. No answer is longer: header 35, ack 5,
// JoinAck 3 + 66 + 9 + 18 + 4 + 18 + 4, challenge 10.
const minJoinBytes = 175

// sendJoin sends a Join to a seed. It is padded, so that the answer is not longer. A node
// that has joined adds its record, so that the other cluster shows it at once.
func (l *lifecycle) sendJoin(s *seed) {
	d := l.open(destination{address: s.address, network: l.cfg.Endpoints[s.network%len(l.cfg.Endpoints)].Network})
	d.envelope.Sequence = s.sequence
	padding := d.join.Padding[:0]
	d.join = hearsayv1.Join{ID: l.cfg.ID, Nonce: l.nonce}
	d.envelope.Join = &d.join
	s.isAnonymous = l.hidesRecord()
	if s.isAnonymous {
		d.hideRecord()
	} else if l.stage == stageUp {
		d.measure(l.budget(d.to))
		d.addEntry(l.table.Self())
	}
	if short := minJoinBytes - d.envelope.Size(); short > 0 {
		d.join.Padding = append(padding, make([]byte, short)...)
	}
	l.post(d)
}

// answerJoin sends a joining node the greatest known generation of its ID, and a token.
// A node without a record answers, too. Otherwise two nodes that only know each other
// would never join. A seed that isOverloaded names another member that has the table.
func (l *lifecycle) answerJoin(from *sender, isOverloaded bool) {
	env := from.envelope
	l.stats.JoinsAnswered++
	source := from.in.Source.Addr()
	var member Endpoint
	if e := l.table.LookupID(env.Join.ID); e != nil && e.Live() {
		member, _ = e.Endpoint(from.in.Network)
	}
	d := l.openAnswer(l.replyTo(from), env.Sequence)
	d.joinAck = hearsayv1.JoinAck{
		ID: l.cfg.ID, KnownGeneration: uint64(l.table.KnownGeneration(env.Join.ID)),
		ObservedIP:   append(d.joinAck.ObservedIP[:0], source.AsSlice()...),
		ObservedPort: uint32(from.in.Source.Port()),
		MemberIP:     append(d.joinAck.MemberIP[:0], member.Address.Addr().AsSlice()...),
		MemberPort:   uint32(member.Address.Port()),
	}
	d.envelope.JoinAck = &d.joinAck
	d.token = l.tokens.appendToken(d.token, l.now, from.in.Source)
	d.envelope.Challenge = d.token
	if isOverloaded && !l.cfg.Partners { // a further handshake costs more than the table
		redirect, plain := l.peers.redirect(from), d.joinAck
		d.joinAck.DeputyIP, d.joinAck.DeputyPort = redirect.Addr().AsSlice(), uint32(redirect.Port())
		if d.envelope.Size() > l.allowance(from) { // with a very long node ID
			d.joinAck = plain
		}
	}
	l.postTo(from, d)
}

// decodeAddress returns the address in two fields of a JoinAck. ok is false if there is
// none.
func decodeAddress(ip []byte, port uint32) (address netip.AddrPort, ok bool) {
	addr, ok := netip.AddrFromSlice(ip)
	if !ok || port == 0 || port > 65535 {
		return netip.AddrPort{}, false
	}
	return netip.AddrPortFrom(addr.Unmap(), uint16(port)), true
}
