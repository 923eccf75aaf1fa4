package nodeapi

import (
	"context"
	"sync"
	"sync/atomic"
)

// AdvertWait is for a part whose readiness does not wait for members that have not started it, because they may never do so. Members
// that start the part at the same moment would each take the others for such members, and all be ready before it works. So each first
// waits for what the others have published by then. The last one then knows of all, and waits for the part.
//
// The zero value has not begun. It is safe for concurrent use.
type AdvertWait struct {
	begin  sync.Once
	isOver atomic.Bool
}

// Need returns a need with a text until the wait is over. The first call begins it, so the part must have published its own advert.
func (w *AdvertWait) Need(host Host, node Scheduler, text string) Need {
	w.begin.Do(func() {
		node.Go(func() {
			_, _, _ = host.WaitConvergedApartFromQuarantines(context.Background()) // it fails only at the end of the node
			w.isOver.Store(true)
		})
	})
	if w.isOver.Load() {
		return Need{}
	}
	return Need{Text: text}
}
