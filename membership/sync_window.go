package membership

import (
	"cmp"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

const (
	// maxPageDoublings leads to maxDoubledPages with the default Config.AnswerDatagrams.
	maxPageDoublings = 3
	// maxDoubledPages is an eighth of the default send queue of UDP.
	maxDoubledPages = 128
)

// doublePages returns the number of pages in an answer whose requester has asked for some doublings.
func doublePages(usual int, doublings uint32) int {
	doubled := usual << min(doublings, maxPageDoublings)
	return max(usual, min(doubled, maxDoubledPages))
}

// pageWindow is the slow start of a download in datagrams. It doubles the pages that a request asks for while the round trip is what
// limits the download, and halves them after a loss or a queue.
type pageWindow struct {
	// doublings is Listing.Doublings of the next request.
	doublings uint32
	// quickest is the least time that any page has taken, or 0 before the first.
	quickest time.Duration
	// isAnswered is true once the last page of the latest request has arrived.
	isAnswered bool
	// first is the key at which the latest request began, and previous the same for the request before it.
	first, previous uint64
}

// noteRequest is called before a request that begins at a key.
func (w *pageWindow) noteRequest(first uint64) {
	if !w.isAnswered {
		w.shrink()
	}
	w.isAnswered = false
	w.previous = w.first
	w.first = first
}

// notePage notes a page of the latest request. It looks for losses only in the answer before, whose pages cannot be merely overtaken.
func (w *pageWindow) notePage(took time.Duration, isLast bool, missing []hearsayv1.KeyRange) {
	w.quickest = min(cmp.Or(w.quickest, took), took)
	w.isAnswered = isLast
	isLost := func(r hearsayv1.KeyRange) bool { return r.Last >= w.previous && r.First < w.first }
	switch {
	case !isLast: // the answer goes on
	case took > 2*w.quickest || slices.ContainsFunc(missing, isLost):
		w.shrink()
	case took <= w.quickest*3/2:
		w.doublings = min(w.doublings+1, maxPageDoublings)
	}
}

func (w *pageWindow) shrink() { w.doublings = max(w.doublings, 1) - 1 }
