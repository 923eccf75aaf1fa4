package multi

import (
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Transport combines several transports, its parts. Config.Open returns it.
type Transport struct {
	parts    []part
	networks []string // of all parts
	// maxEnvelopeBytes is the smallest of the parts' limits.
	maxEnvelopeBytes int

	// polling is locked during Poll and while ready is updated. ready is full
	// while the Ready channel of a part is full, and after Close.
	polling sync.Mutex
	ready   chan struct{}
	first   int // index of the part that the next Poll polls first

	closed atomic.Bool
	ended  chan struct{} // closed when all parts are closed
}

// part is one of the transports, with the constant fields of its Info.
type part struct {
	transport.Transport
	networks         []string
	maxEnvelopeBytes int
}

var _ transport.Transport = (*Transport)(nil)

// add adds a part. If another part has one of its networks, add returns the
// name of that network and false.
func (t *Transport) add(opened transport.Transport) (network string, ok bool) {
	info := opened.Info()
	for _, network := range info.Networks {
		if slices.Contains(t.networks, network) {
			return network, false
		}
	}
	if len(t.parts) == 0 || info.MaxEnvelopeBytes < t.maxEnvelopeBytes {
		t.maxEnvelopeBytes = info.MaxEnvelopeBytes
	}
	t.polling.Lock() // the parts receive already
	defer t.polling.Unlock()
	t.parts = append(t.parts, part{opened, info.Networks, info.MaxEnvelopeBytes})
	t.networks = append(t.networks, info.Networks...)
	t.signal()
	return "", true
}

// Send implements transport.Transport. out.Network selects the part.
func (t *Transport) Send(out transport.Outbound) error {
	p := &t.parts[0]
	if out.Network != "" {
		at := slices.IndexFunc(t.parts, func(p part) bool { return slices.Contains(p.networks, out.Network) })
		if at < 0 && !t.closed.Load() {
			return &transport.SendError{Target: out.Target, Err: transport.ErrInvalidTarget}
		}
		p = &t.parts[max(at, 0)]
	}
	// The limit in Info applies to all networks, except to bulk, whose sender has chosen the network for its own limit.
	isLimited := out.Class != transport.ClassBulk && p.maxEnvelopeBytes > t.maxEnvelopeBytes
	if isLimited && out.Envelope != nil && out.Envelope.Size() > t.maxEnvelopeBytes && !t.closed.Load() {
		return &transport.SendError{Target: out.Target, Err: transport.ErrTooLarge}
	}
	return p.Send(out)
}

// Poll implements transport.Transport. The items of one part are in order. Each
// call begins with the next part, so that a flood on one network does not block
// another network.
func (t *Transport) Poll(dst []transport.Inbound) (int, error) {
	if t.closed.Load() {
		return 0, transport.ErrClosed
	}
	t.polling.Lock()
	defer t.polling.Unlock()
	polled, problems := 0, []error(nil)
	for i := range t.parts {
		p := &t.parts[(t.first+i)%len(t.parts)]
		n, err := p.Poll(dst[polled:]) // even if dst is full: the part then reuses its last envelopes
		polled += n
		if err != nil {
			problems = append(problems, err)
		}
	}
	t.first = (t.first + 1) % len(t.parts)
	t.signal()
	return polled, errors.Join(problems...)
}

// Ready implements transport.Transport.
func (t *Transport) Ready() <-chan struct{} { return t.ready }

// updateReady fills or drains ready. Each part calls it when it becomes ready.
func (t *Transport) updateReady() {
	t.polling.Lock()
	defer t.polling.Unlock()
	t.signal()
}

// signal fills ready if a part is ready or t is closed, and drains it
// otherwise. polling is locked.
func (t *Transport) signal() {
	if t.closed.Load() || slices.ContainsFunc(t.parts, func(p part) bool { return len(p.Ready()) > 0 }) {
		select {
		case t.ready <- struct{}{}:
		default:
		}
		return
	}
	select {
	case <-t.ready:
	default:
	}
}

// Forget implements transport.Transport. It applies to all parts, because any
// of them may have sent to target.
func (t *Transport) Forget(target netip.AddrPort) {
	for i := range t.parts {
		t.parts[i].Forget(target)
	}
}

// Info implements transport.Transport.
func (t *Transport) Info() transport.Info {
	all := t.parts[0].Info()
	all.Networks, all.MaxEnvelopeBytes = t.networks, t.maxEnvelopeBytes
	all.Parts = make([]transport.Info, len(t.parts))
	all.Stats = transport.Stats{}
	for i := range t.parts {
		all.Parts[i] = t.parts[i].Info()
		all.DatagramBudget = min(all.DatagramBudget, all.Parts[i].DatagramBudget)
		all.JumboBytes = min(all.JumboBytes, all.Parts[i].JumboBytes)
		all.Stats = all.Stats.Plus(all.Parts[i].Stats)
	}
	return all
}

// Close implements transport.Transport. It closes all parts concurrently and
// joins their errors.
func (t *Transport) Close() error {
	if t.closed.Swap(true) {
		<-t.ended // a wait for sync.Once would stop the clock of testing/synctest
		return nil
	}
	defer close(t.ended)
	t.updateReady()
	problems := make([]error, len(t.parts))
	var parts sync.WaitGroup
	for i := range t.parts {
		parts.Go(func() { problems[i] = t.parts[i].Close() })
	}
	parts.Wait()
	return errors.Join(problems...)
}

// ReloadFiles makes each part that has files of keys or certificates check them now.
func (t *Transport) ReloadFiles() {
	for _, p := range t.parts {
		if files, ok := p.Transport.(interface{ ReloadFiles() }); ok {
			files.ReloadFiles()
		}
	}
}
