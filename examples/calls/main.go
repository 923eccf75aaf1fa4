// Command calls runs three members of a chat service that use calls for four common tasks: disconnecting a
// user everywhere, counting online users, querying a key's owner and reloading the configuration.
//
// The code to copy is in server.go, and the service is defined in schema/chat/v1/chat.proto. After changing the
// schema, run:
//
//	go tool hearsay-gen -schema schema -out gen
package main

import (
	"context"
	"fmt"
	"log"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/examples/internal/demo"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const cluster = "chat"

// members has the ID and the configuration of each member. That of n3 is broken.
var members = []struct{ id, config string }{
	{"n1", `{"greeting": "Welcome"}`},
	{"n2", `{"greeting": "Welcome"}`},
	{"n3", `{"greeting": "Welc`},
}

func main() {
	if err := demo.UntilSignal(run); err != nil {
		log.Fatal(err)
	}
}

// run starts all members in this process. A real process starts one.
func run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "hearsay-calls")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	opener := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")} // beyond loopback, give UDP a key
	var seeds []string
	var servers []*server
	for _, m := range members {
		node, err := hearsay.Start(ctx, hearsay.Config{NodeID: m.id, Cluster: cluster, Seeds: seeds, Transport: opener})
		if err != nil {
			return err
		}
		defer demo.Stop(node)
		s, err := start(node, filepath.Join(dir, m.id+".json"))
		if err != nil {
			return err
		}
		if err := os.WriteFile(s.configFile, []byte(m.config), 0o600); err != nil {
			return err
		}
		if err := demo.WaitJoined(ctx, node); err != nil {
			return err
		}
		seeds, servers = append(seeds, node.LocalAddr().String()), append(servers, s)
	}
	for _, s := range servers { // until all know each other, and agree on the owners
		for table := range s.shards.Tables(ctx) {
			if len(table.Members()) == len(members) {
				break
			}
		}
	}
	return show(ctx, servers[0], servers[1], servers[2])
}

// show does the four jobs, and prints their results.
func show(ctx context.Context, n1, n2, n3 *server) error {
	n1.connect("ada")
	n2.connect("ada")
	n3.connect("bob")
	n1.connect("eve")

	if err := n3.forget(ctx, "eve"); err != nil {
		return err
	}
	fmt.Println("forget: eve is disconnected")

	online, err := n1.countOnline(ctx)
	if err != nil {
		return err
	}
	fmt.Println("online:", online, "connections")

	for _, s := range []*server{n1, n2, n3} {
		visits, err := s.countVisit(ctx, "ada")
		if err != nil {
			return err
		}
		fmt.Printf("owner:  %s has counted visit %d of ada\n", s.shards.Owner([]byte("ada")), visits)
	}

	answers, err := n1.reload(ctx)
	if len(answers) == 0 { // the call could not begin
		return err
	}
	for _, answer := range answers {
		if answer.Err != nil {
			fmt.Println("reload:", answer.Member, "has failed:", answer.Err)
		} else {
			fmt.Println("reload:", answer.Member, "has the new configuration")
		}
	}
	return nil
}
