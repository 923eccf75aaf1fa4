package memnet

import (
	"os"
	"sync"
	"time"
)

// monitor is a lock with a condition, whose waits end at a deadline. Call init first.
type monitor struct {
	sync.Mutex
	changed sync.Cond
}

func (m *monitor) init() { m.changed.L = m }

// update runs change under the lock, and wakes all who wait.
func (m *monitor) update(change func()) {
	m.Lock()
	defer m.Unlock()
	change()
	m.changed.Broadcast()
}

// await waits until isReady, or until the deadline, which may change meanwhile. As with a socket of
// the kernel, a deadline in the past has priority. The caller holds the lock.
func (m *monitor) await(deadline *time.Time, isReady func() bool) error {
	for {
		switch {
		case !deadline.IsZero() && !time.Now().Before(*deadline):
			return os.ErrDeadlineExceeded
		case isReady():
			return nil
		case deadline.IsZero():
			m.changed.Wait()
		default:
			timer := time.AfterFunc(time.Until(*deadline), func() { m.update(func() {}) })
			m.changed.Wait()
			timer.Stop()
		}
	}
}
