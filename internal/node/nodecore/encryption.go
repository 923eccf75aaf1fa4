package nodecore

import "github.com/hearsay-gossip/hearsay/transport"

// AllEncrypt reports whether each network has a key that protects what the node sends there.
func AllEncrypt(networks map[string]transport.Stats, keys []transport.Key) bool {
	protected := map[string]bool{}
	for _, key := range keys {
		if key.Use == transport.KeyEncrypts || key.Use == transport.KeyIdentifies {
			protected[key.Network] = true
		}
	}
	for network := range networks {
		if !protected[network] {
			return false
		}
	}
	return true
}
