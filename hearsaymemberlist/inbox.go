package hearsaymemberlist

import (
	"sync"
)

// inbox collects the work of the roster's goroutine. Posting never blocks, so the hooks can do it under the original's lock.
type inbox struct {
	filled chan struct{} // has room for one signal

	mu   sync.Mutex
	news news
}

// news is the work for one pass of the roster.
type news struct {
	names   map[string]bool // to decide about
	ids     map[string]bool // to read from hearsay
	isFull  bool            // read all members from hearsay
	waiters []chan struct{} // to close after the pass
}

func noNews() news { return news{names: map[string]bool{}, ids: map[string]bool{}} }

// post adds to the news, and wakes the roster.
func (b *inbox) post(add func(*news)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	add(&b.news)
	select {
	case b.filled <- struct{}{}:
	default:
	}
}

// take empties the inbox.
func (b *inbox) take() news {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.news
	b.news = noNews()
	return taken
}
