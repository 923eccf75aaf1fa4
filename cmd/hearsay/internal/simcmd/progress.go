package simcmd

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
)

const (
	// progressDelay is the time after which the progress bar appears.
	progressDelay = time.Second
	// progressInterval is the shortest time between two updates of the bar.
	progressInterval = 100 * time.Millisecond
	// progressWidth is the width of the bar in characters.
	progressWidth = 40
)

// progressBar shows the progress of several runs on one line. It is safe for
// concurrent use.
type progressBar struct {
	// out is nil if the bar is hidden.
	out       io.Writer
	total     int
	startedAt time.Time

	mu      sync.Mutex
	done    map[uint64]float64
	shownAt time.Time
	isShown bool
}

// newProgressBar returns a bar for a number of runs. It is hidden unless out is a
// terminal or always is true.
func newProgressBar(out io.Writer, always bool, total int) *progressBar {
	b := &progressBar{total: total, startedAt: time.Now(), done: make(map[uint64]float64)}
	if always || cli.IsTerminal(out) {
		b.out = out
	}
	return b
}

// progress returns the function that reports the progress of one run, 0 to 1. It
// returns nil if the bar is hidden.
func (b *progressBar) progress(run uint64) func(done float64) {
	if b.out == nil {
		return nil
	}
	return func(done float64) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.done[run] = done
		b.show()
	}
}

func (b *progressBar) show() {
	now := time.Now()
	if now.Sub(b.startedAt) < progressDelay || now.Sub(b.shownAt) < progressInterval {
		return
	}
	b.shownAt, b.isShown = now, true
	sum, finished := 0.0, 0
	for _, done := range b.done {
		sum += done
		if done >= 1 {
			finished++
		}
	}
	share := sum / float64(b.total)
	filled := int(share * progressWidth)
	left := ""
	if share > 0 {
		left = fmt.Sprintf(", %v left", time.Duration(float64(now.Sub(b.startedAt))*(1-share)/share).Round(time.Second))
	}
	fmt.Fprintf(b.out, "\r[%s%s] %3.0f %%, %d of %d%s   ",
		strings.Repeat("#", filled), strings.Repeat(".", progressWidth-filled), 100*share, finished, b.total, left)
}

func (b *progressBar) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isShown {
		fmt.Fprintf(b.out, "\r%s\r", strings.Repeat(" ", progressWidth+40))
		b.isShown = false
	}
}
