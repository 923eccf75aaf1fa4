package mesh

// callDrainer is the goroutine that drains the queues that begin with an envelope of a call. A new
// goroutine for each envelope must grow its stack, which makes a small call about 5% more expensive. It starts
// with the first call, so a node that only gossips has none. The mesh's lock guards it.
type callDrainer struct {
	next chan drainJob // has room for the one job that makes it busy
	// isBusy is set while it drains a queue. A Conn may block it, so other peers do not wait for it.
	isBusy bool
}

// drainJob is the queue of a peer, or else the streams of a connection.
type drainJob struct {
	peer    *peer
	streams *Connection
}

// take begins a job, unless d is busy. The mesh must not be closed.
func (d *callDrainer) take(m *Mesh, job drainJob) bool {
	if d.isBusy {
		return false
	}
	if d.next == nil {
		d.next = make(chan drainJob, 1)
		m.spawn(func() { d.run(m) })
	}
	d.isBusy = true
	d.next <- job
	return true
}

func (d *callDrainer) run(m *Mesh) {
	for job := range d.next {
		if job.peer != nil {
			m.drain(job.peer)
		} else {
			(*streamSender)(m).run(job.streams)
		}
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
