package clusterstate

import (
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/internal/logfile"
)

func init() {
	inside.Open = func(node hearsay.AnyNode, config any, file *logfile.Memory) (any, error) {
		return open(node, config.(Config), func(_ string, header logfile.Header, read logfile.Reader) (logfile.Log, error) {
			return file.Open(header, read)
		})
	}
	inside.Fingerprint = func(store any) (fingerprint uint64, isOpen bool) {
		s := store.(*Store)
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.ledger.Fingerprint(), s.ended == nil
	}
}
