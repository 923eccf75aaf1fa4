package mesh

// callDrainer is the goroutine that drains the queues that begin with an envelope of a call. A new
// goroutine for each envelope must grow its stack, which makes a small call about 5% more expensive. It starts
// with the first call, so a node that only gossips has none. The mesh's lock guards it.
type callDrainer struct {
	next chan *peer // has room for the one peer that makes it busy
	// isBusy is set while it drains a queue. A Conn may block it, so other peers do not wait for it.
	isBusy bool
}

// take begins to drain the queue of p, unless d is busy. The mesh must not be closed.
func (d *callDrainer) take(m *Mesh, p *peer) bool {
	if d.isBusy {
		return false
	}
	if d.next == nil {
		d.next = make(chan *peer, 1)
		m.spawn(func() { d.run(m) })
	}
	d.isBusy = true
	d.next <- p
	return true
}

func (d *callDrainer) run(m *Mesh) {
	for p := range d.next {
		m.drain(p)
		m.mu.Lock()
		d.isBusy = false
		m.mu.Unlock()
	}
}

// stop lets the goroutine end. The mesh must be closed.
func (d *callDrainer) stop() {
	if d.next != nil {
		close(d.next)
	}
}
