package config_test

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/config"
)

func Example() {
	file := `
cluster: demo
node_id: node-1
transport: udp
seeds: [seed-1.example.com:7946]
listen: "[::]:7946"
udp:
  insecure: true
`
	environ := []string{"HEARSAY_ZONE=eu-1"}
	settings, err := config.Parse("node.yaml", []byte(file), environ, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	cfg, err := settings.Config()
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(cfg.NodeID, cfg.Zone, cfg.Seeds, settings.Transport, settings.UDP.Listen)
	// Output: node-1 eu-1 [seed-1.example.com:7946] udp [::]:7946
}

// Parse reports all problems at once, each with its line and the remedy.
func ExampleParse_problems() {
	file := `cluster: demo
node_id: node-1
transport: upd
probe_interval: 5
udp:
  listn: 127.0.0.1:7946
  max_datagram_bytes: 9000
`
	_, err := config.Parse("node.yaml", []byte(file), nil, nil)
	fmt.Println(err)
	// Output:
	// node.yaml:3: transport: "upd" is not one of udp, quic, tcp, memory, did you mean "udp"?
	// node.yaml:4: probe_interval: 5 has no unit: write 5s or 5ms
	// node.yaml:6: udp.listn: is not a setting, did you mean "listen"?
	// node.yaml:7: udp.max_datagram_bytes: 9000 is out of range: give 512 to 1400
}
