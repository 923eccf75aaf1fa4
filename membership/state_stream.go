package membership

import "slices"

// stateStream is the last part of an answer with state or pages. On a slow link, the answers to later
// requests wait behind it. A joining node has hundreds of requests open.
type stateStream struct {
	askedAt, arrivedAt Instant
}

// noteStream notes a part of the answer to a request that was sent at askedAt.
func (s *stateRelay) noteStream(askedAt Instant) {
	s.stream = stateStream{askedAt, s.now}
}

// awaitStream holds back the next request if the peer's network is reliable. That loses an answer only with its connection. On a
// slow link, each repetition would put another copy behind it.
func (s *stateRelay) awaitStream(gap *stateGap, peer destination) {
	switch {
	case !slices.Contains(s.cfg.ReliableNetworks, peer.network):
	case gap.passesOn || gap.isAnswering: // the state is large, or comes from afar
		gap.streamsUntil = s.now.Add(s.cfg.PauseTolerance)
	default:
		gap.streamsUntil = s.now.Add(s.cfg.ProbeInterval / 2)
	}
}

// isStreaming reports whether the answer for a gap is probably still on its way.
func (s *stateRelay) isStreaming(gap *stateGap) bool {
	last := s.stream
	isQueued := last.askedAt <= gap.requestedAt && last.arrivedAt > s.afterPeriods(-1)
	return gap.streamsUntil > s.now || gap.streamsUntil != 0 && isQueued
}
