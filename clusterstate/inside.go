package clusterstate

import (
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/logfile"
)

func init() {
	inside.Open = func(node hearsay.AnyNode, config any, file *logfile.Memory) (any, error) {
		return open(node, config.(Config), func(_, cluster string, read logfile.Reader) (logfile.Log, error) {
			return file.Open(cluster, read)
		})
	}
	inside.Fingerprint = func(node hearsay.AnyNode) (fingerprint uint64, isLoaded, ok bool) {
		seat, err := seatOf(node)
		if err != nil || seat.store.Load() == nil {
			return 0, false, false
		}
		s := seat.store.Load()
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.ledger.Fingerprint(), s.ledger.IsLoaded, true
	}
}
