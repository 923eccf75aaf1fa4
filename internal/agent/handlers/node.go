package handlers

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// CheckNode returns the reason why a node may not have handlers. With plaintext, every host that reaches its port could
// run them.
func CheckNode(cfg *hearsay.Config) error {
	if cfg.Observer {
		return errors.New("an observer is not a member and cannot handle calls or messages: remove the handlers, or the setting observer")
	}
	for _, opener := range append([]transport.Opener{cfg.Transport}, cfg.AdditionalTransports...) {
		if c, ok := opener.(tcp.Config); ok && c.Insecure && !c.Listen.Addr().IsLoopback() {
			return fmt.Errorf("TCP accepts plaintext at %v, so every host that reaches the port could run the handlers: "+
				"give it certificates instead of tcp.insecure, or listen on 127.0.0.1 behind a proxy that authenticates", c.Listen)
		}
		switch c, isUDP := opener.(udp.Config); {
		case !isUDP || c.Listen.Addr().IsLoopback():
		case c.Insecure:
			return fmt.Errorf("UDP accepts plaintext at %v, so every host that reaches the port could run the handlers: "+
				"give -key FILE or udp.key_file instead of insecure, or listen on 127.0.0.1", c.Listen)
		case c.Plaintext != "" && c.Plaintext != udp.PlaintextRefuse:
			return fmt.Errorf("udp.plaintext is %s, so every host that reaches %v could run the handlers: "+
				"add them when the cluster is encrypted, and udp.plaintext is refuse", c.Plaintext, c.Listen)
		}
	}
	return nil
}
