package livepage

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

const (
	// quorumInterval is the pause between two requests, each of which calls the Raft leader.
	quorumInterval = time.Second
	// quorumTimeout ends a request to a frozen agent.
	quorumTimeout = time.Minute
)

// QuorumSource keeps the status of the quorum for all viewers of a page. It asks in the background, because the search for a
// missing leader takes seconds, and the page must not stand still in an outage.
type QuorumSource struct {
	// Status returns a quorum.Status as JSON. Without a quorum, it returns nil or an error.
	Status func(context.Context) (json.RawMessage, error)

	mu         sync.Mutex
	isAsking   bool
	answeredAt time.Time
	last       *frame.Quorum
}

// Read returns the latest status, or nil if there is none. It does not wait.
func (s *QuorumSource) Read() *frame.Quorum {
	s.mu.Lock()
	defer s.mu.Unlock()
	if age := time.Since(s.answeredAt); !s.isAsking && age >= quorumInterval {
		if age > answerTimeout {
			s.last = nil // the page was closed meanwhile
		}
		s.isAsking = true
		go s.ask()
	}
	return s.last
}

func (s *QuorumSource) ask() {
	ctx, cancel := context.WithTimeout(context.Background(), quorumTimeout)
	defer cancel()
	status := new(frame.Quorum)
	if encoded, err := s.Status(ctx); err != nil || json.Unmarshal(encoded, status) != nil {
		status = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isAsking, s.answeredAt, s.last = false, time.Now(), status
}

// quorumOf returns the source for a node in this process, which may start its group later.
func quorumOf(node *hearsay.Node) *QuorumSource {
	host := nodeapi.Of(node).Host
	return &QuorumSource{Status: func(ctx context.Context) (json.RawMessage, error) {
		if group := nodeapi.Quorum(host); group != nil {
			return group.StatusJSON(ctx)
		}
		return nil, nil
	}}
}
