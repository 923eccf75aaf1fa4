package sharded_test

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/signal"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// notes is a service that keeps a text for each name.
type notes struct{ texts sync.Map }

// Save returns a text for another member.
func (n *notes) Save(name string) ([]byte, error) {
	text, _ := n.texts.Load(name)
	saved, _ := text.([]byte)
	return saved, nil
}

// Load sets a text of another member.
func (n *notes) Load(name string, saved []byte) error {
	if saved == nil {
		n.texts.Delete(name)
	} else {
		n.texts.Store(name, saved)
	}
	return nil
}

// ServeHTTP runs on the member that holds the name.
func (n *notes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPut {
		text, _ := io.ReadAll(r.Body)
		n.texts.Store(nameOf(r), text)
		return
	}
	text, _ := n.Save(nameOf(r))
	_, _ = w.Write(text)
}

func nameOf(r *http.Request) string { return r.PathValue("name") }

// serveNotes runs the service on a node until the result is called.
func serveNotes(node *hearsay.Node, group *quorum.Group, listener net.Listener) (func(context.Context) error, error) {
	store := &notes{}
	service, err := sharded.Start(node, sharded.Config{
		Placement: placement.Config{Shards: 64, Copies: 2, Quorum: group},
	}, store)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("/notes/{name}", service.Handler(nameOf, store))
	server := &http.Server{Handler: service.Routes(mux), ReadHeaderTimeout: time.Second}
	go server.Serve(listener) // until Shutdown
	return func(ctx context.Context) error {
		return errors.Join(node.Drain(ctx), server.Shutdown(ctx), node.Leave(ctx))
	}, nil
}

// This is one member of a service. A note that was stored at any member is still there after that member has stopped.
func Example() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	node, err := hearsay.Start(context.Background(), hearsay.Config{
		NodeID: "notes-2", Cluster: "notes", Seeds: []string{"127.0.0.1:7946"},
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	})
	if err != nil {
		log.Fatal(err)
	}
	group, err := quorum.Start(node, quorum.Config{Expect: 3})
	if err != nil {
		log.Fatal(err)
	}
	stop, err := serveNotes(node, group, listener)
	if err != nil {
		log.Fatal(err)
	}
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	<-interrupts
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := stop(ctx); err != nil {
		log.Print(err)
	}
}
