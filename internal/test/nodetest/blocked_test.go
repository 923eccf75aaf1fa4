package nodetest_test

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// stuck is a resolver, and a transport whose Close waits for a file. Both wait until release is closed.
type stuck struct {
	transport.Opener
	transport.Transport
	release chan struct{}
}

func (s stuck) Resolve(context.Context) ([]netip.AddrPort, error) {
	<-s.release
	return nil, nil
}

func (s stuck) Open(local transport.LocalNode) (_ transport.Transport, err error) {
	s.Transport, err = s.Opener.Open(local)
	return s, err
}

func (s stuck) Close() error {
	<-s.release
	return s.Transport.Close()
}

func TestNothingThatBlocksKeepsANodeFromEnding(t *testing.T) {
	for name, block := range map[string]func(*hearsay.Config, chan struct{}){
		"log": func(cfg *hearsay.Config, release chan struct{}) {
			cfg.Logger = slog.New(slog.NewTextHandler(blocked(release), nil))
		},
		"resolver": func(cfg *hearsay.Config, release chan struct{}) { cfg.Resolver = stuck{release: release} },
		"transport": func(cfg *hearsay.Config, release chan struct{}) {
			cfg.Transport = stuck{Opener: cfg.Transport, release: release}
		},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				release := make(chan struct{})
				defer close(release)
				cfg := hearsay.Config{NodeID: "a", Cluster: cluster, Transport: openMemory(t, 10*time.Millisecond)("a")}
				block(&cfg, release)
				n := start(t, cfg)
				events := make(chan struct{})
				go func() {
					defer close(events)
					for range n.Events(t.Context(), 0) {
					}
				}()
				after(time.Second)
				go func() {
					n.Logger().Warn("a library hands over its work")
					_ = n.Leave(t.Context())
				}()
				after(6 * time.Second) // the limit of Close, and the leave
				for what, ended := range map[string]<-chan struct{}{"node": n.Done(), "loop over events": events} {
					select {
					case <-ended:
					default:
						t.Errorf("the %s has not ended", what)
					}
				}
			})
		})
	}
}
