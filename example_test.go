package hearsay_test

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func Example() {
	ctx := context.Background()
	config := hearsay.Config{
		NodeID:    "node-1",
		Cluster:   "example",
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")},
	}
	first, err := hearsay.Start(ctx, config)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer first.Close()

	config.NodeID = "node-2"
	config.Seeds = []string{first.LocalAddr().String()}
	second, err := hearsay.Start(ctx, config)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer second.Close()
	if err := second.WaitJoined(ctx); err != nil {
		fmt.Println(err)
		return
	}
	for member := range second.Members() {
		fmt.Println(member.ID, member.Status)
	}
	// Output:
	// node-1 up
	// node-2 up
}

func ExampleNode_Events() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil {
		fmt.Println(err)
		return
	}
	go memory.Drive(ctx, network, time.Millisecond)

	config := hearsay.Config{NodeID: "a", Cluster: "example", Transport: memory.Config{Network: network}}
	a, err := hearsay.Start(ctx, config)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer a.Close()
	if err := a.WaitJoined(ctx); err != nil {
		fmt.Println(err)
		return
	}

	config.NodeID, config.Seeds = "b", []string{a.LocalAddr().String()}
	ended := make(chan error)
	for event := range a.Events(ctx, 64) {
		switch e := event.(type) {
		case hearsay.TopologyUpdated:
			if e.Full { // the first event
				fmt.Println("live:", e.View.Len())
				go func() { ended <- joinAndLeave(ctx, config) }()
			}
		case hearsay.MemberStatusChanged:
			if e.Member.ID == "b" && e.Member.Status == hearsay.StatusRemoved {
				fmt.Println("b has left:", <-ended)
				return
			}
		}
	}
	// Output:
	// live: 1
	// b has left: <nil>
}

// joinAndLeave starts a node and ends it when it has joined.
func joinAndLeave(ctx context.Context, config hearsay.Config) error {
	node, err := hearsay.Start(ctx, config)
	if err != nil {
		return err
	}
	if err := node.WaitJoined(ctx); err != nil {
		return err
	}
	return node.Leave(ctx)
}

func ExampleConfig_Validate() {
	err := hearsay.Config{
		NodeID: "node-1",
		Seeds:  []string{"gossip.example.com"},

		TickInterval: time.Minute,
	}.Validate()
	fmt.Println(err)
	// Output:
	// hearsay: Transport is missing: give a udp.Config, a quic.Config, a tcp.Config or a memory.Config
	// hearsay: Seeds: seed "gossip.example.com" is not host:port: write it like "node-1.example.com:7946", "10.0.0.7:7946" or "[fd00::7]:7946"
	// hearsay: TickInterval is 1m0s: set it from 10ms to 10s, or to 0 for 1s
	// hearsay: Cluster is "": give 1 to 64 bytes of UTF-8
}

// startOnMemory starts web servers on a simulated network, with the first one as their
// seed, and waits until they have joined.
func startOnMemory(ctx context.Context, ids ...string) ([]*hearsay.Node, *memory.Network, error) {
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil {
		return nil, nil, err
	}
	go memory.Drive(ctx, network, time.Millisecond)
	var nodes []*hearsay.Node
	for _, id := range ids {
		config := hearsay.Config{
			NodeID: id, Cluster: "example", Transport: memory.Config{Network: network},
			Roles: []string{"web"}, Services: map[string]string{"http": "8080"},
		}
		if len(nodes) > 0 {
			config.Seeds = []string{nodes[0].LocalAddr().String()}
		}
		node, err := hearsay.Start(ctx, config)
		if err != nil {
			return nodes, network, err
		}
		nodes = append(nodes, node)
		if err := node.WaitJoined(ctx); err != nil {
			return nodes, network, err
		}
	}
	return nodes, network, nil
}

func closeAll(nodes []*hearsay.Node) {
	for _, node := range nodes {
		node.Close()
	}
}

// WaitConverged waits until all members have received a change.
func ExampleNode_WaitConverged() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	nodes, _, err := startOnMemory(ctx, "a", "b", "c")
	defer closeAll(nodes)
	if err != nil {
		fmt.Println(err)
		return
	}
	if err := nodes[0].Metadata().SetLabelsEntry("shards", "7"); err != nil {
		fmt.Println(err)
		return
	}
	if _, err := nodes[0].WaitConverged(ctx); err != nil {
		fmt.Println(err)
		return
	}
	for _, node := range nodes {
		metadata, _ := node.Metadata().Of("a")
		fmt.Println(node.ID(), "sees", metadata.Labels["shards"], "shards")
	}
	// Output:
	// a sees 7 shards
	// b sees 7 shards
	// c sees 7 shards
}

// A quarantine hides a member on one node. Other nodes still see it.
func ExampleNode_Quarantine() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	nodes, _, err := startOnMemory(ctx, "a", "b", "suspicious")
	defer closeAll(nodes)
	if err != nil {
		fmt.Println(err)
		return
	}
	if err := nodes[0].Quarantine(hearsay.QuarantineTarget{ID: "suspicious"}, time.Hour); err != nil {
		fmt.Println(err)
		return
	}
	for event := range nodes[0].Events(ctx, 16) {
		if update, ok := event.(hearsay.TopologyUpdated); ok && len(update.Quarantined) > 0 {
			fmt.Println("in quarantine:", update.Quarantined)
			break
		}
	}
	for member := range nodes[0].Members() {
		fmt.Println("a sees", member.ID)
	}
	if err := nodes[0].Release(hearsay.QuarantineTarget{ID: "suspicious"}); err != nil {
		fmt.Println(err)
	}
	// Output:
	// in quarantine: [suspicious]
	// a sees a
	// a sees b
}

// A dashboard reads the cluster without being a member.
func ExampleConfig_observer() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	nodes, network, err := startOnMemory(ctx, "a", "b")
	defer closeAll(nodes)
	if err != nil {
		fmt.Println(err)
		return
	}
	dashboard, err := hearsay.Start(ctx, hearsay.Config{
		NodeID: "dashboard", Cluster: "example", Observer: true,
		Seeds: []string{nodes[0].LocalAddr().String()}, Transport: memory.Config{Network: network},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer dashboard.Close()
	if err := dashboard.WaitJoined(ctx); err != nil {
		fmt.Println(err)
		return
	}
	if err := nodes[0].WaitMembers(ctx, 2, nil); err != nil {
		fmt.Println(err)
		return
	}
	for member := range dashboard.Members() {
		fmt.Println("the dashboard sees", member.ID)
	}
	for member := range nodes[0].Members() {
		fmt.Println("a sees", member.ID)
	}
	// Output:
	// the dashboard sees a
	// the dashboard sees b
	// a sees a
	// a sees b
}

// During a migration, a node listens on two networks. It has counters for each.
func ExampleConfig_additionalTransports() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	networks := make(map[string]*memory.Network)
	for _, name := range []string{"older", "newer"} { // in production udp.Config and quic.Config
		network, err := memory.NewNetwork(memory.NetworkConfig{Name: name})
		if err != nil {
			fmt.Println(err)
			return
		}
		go memory.Drive(ctx, network, time.Millisecond)
		networks[name] = network
	}
	node, err := hearsay.Start(ctx, hearsay.Config{
		NodeID: "a", Cluster: "example",
		Transport:            memory.Config{Network: networks["newer"]},
		AdditionalTransports: []transport.Opener{memory.Config{Network: networks["older"]}},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer node.Close()
	if err := node.WaitJoined(ctx); err != nil {
		fmt.Println(err)
		return
	}
	self, _ := node.View().Get("a")
	for _, endpoint := range self.Endpoints {
		fmt.Println(endpoint.Network, "received:", node.Stats().Networks[endpoint.Network].Received)
	}
	// Output:
	// newer received: 0
	// older received: 0
}
