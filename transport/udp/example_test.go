package udp_test

import (
	"errors"
	"fmt"
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

func Example() {
	// Nodes in different processes share a key file instead.
	keys, err := udp.NewKeyring(udp.NewKey())
	if err != nil {
		fmt.Println(err)
		return
	}
	config := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Keys: keys}
	alice, err := config.Open(transport.LocalNode{NodeID: "alice", Cluster: "example"})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer alice.Close()
	bob, err := config.Open(transport.LocalNode{NodeID: "bob", Cluster: "example"})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer bob.Close()

	err = alice.Send(transport.Outbound{
		Target:   bob.Info().LocalAddr,
		Envelope: &hearsayv1.Envelope{Sender: wire.Key("alice"), Sequence: 7},
	})
	fmt.Println("sent:", err)

	<-bob.Ready()
	inbound := make([]transport.Inbound, 16)
	n, err := bob.Poll(inbound)
	fmt.Println("received:", n, err)
	fmt.Println("from alice:", inbound[0].Source == alice.Info().LocalAddr)
	fmt.Println("sequence:", inbound[0].Envelope.Sequence)
	// Output:
	// sent: <nil>
	// received: 1 <nil>
	// from alice: true
	// sequence: 7
}

func ExampleConfig_Open_withoutKey() {
	_, err := udp.Config{Listen: netip.MustParseAddrPort("[::]:0")}.
		Open(transport.LocalNode{NodeID: "alice", Cluster: "example"})
	fmt.Println(err)
	// Output:
	// udp: KeyFile is not set: no key: give the file with the cluster's keys, which "hearsay keygen -file FILE" creates, or set Insecure to true to use plaintext on a network that you trust
}

// To replace a key, complete each step on every node before the next step.
func ExampleKeyring() {
	older, newer := udp.NewKey(), udp.NewKey()
	keys, err := udp.NewKeyring(older)
	if err != nil {
		fmt.Println(err)
		return
	}
	id, err := keys.Add(newer)
	fmt.Println("keys that open:", len(keys.IDs()), err)
	err = keys.Use(id)
	fmt.Println("the newer key seals:", keys.Primary() == newer.ID(), err)
	err = keys.Remove(older.ID())
	fmt.Println("keys that open:", len(keys.IDs()), err)
	fmt.Println(errors.Is(keys.Remove(id), udp.ErrKeyInUse))
	// Output:
	// keys that open: 2 <nil>
	// the newer key seals: true <nil>
	// keys that open: 1 <nil>
	// true
}
