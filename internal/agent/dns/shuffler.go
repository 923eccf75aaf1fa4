package dns

import (
	"crypto/sha256"
	"math/rand/v2"
	"sync"

	"github.com/miekg/dns"
)

// shuffler orders the records of answers, for clients that use the first one that works. Any rotation would stand still
// for some pattern of queries, and give all clients of a failed member to the same neighbour.
type shuffler struct {
	mu     sync.Mutex
	random *rand.Rand
}

// newShuffler returns the shuffler of a node. Orders need not be secret, but must differ between agents.
func newShuffler(self string) *shuffler {
	return &shuffler{random: rand.New(rand.NewChaCha8(sha256.Sum256([]byte(self))))}
}

func (s *shuffler) shuffle(records []dns.RR) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.random.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] })
}
