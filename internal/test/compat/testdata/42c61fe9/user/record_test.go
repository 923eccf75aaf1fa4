package user_test

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// mustRecord reports whether a release is being recorded, and still lacks a file.
func mustRecord(file string) bool {
	_, err := os.Stat(file)
	return err != nil && os.Getenv("COMPAT_RECORD") != ""
}

func writeJSON(t *testing.T, file string, document any) {
	content, err := json.MarshalIndent(document, "", "  ")
	must(t, err)
	must(t, os.WriteFile(file, append(content, '\n'), 0o666))
}

func readJSON(t *testing.T, file string, document any) {
	content, err := os.ReadFile(file)
	must(t, err)
	must(t, json.Unmarshal(content, document))
}

// startNodes starts a cluster in a bubble.
func startNodes(t *testing.T, ids ...string) (nodes []*hearsay.Node) {
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	must(t, err)
	go memory.Drive(t.Context(), network, 10*time.Millisecond)
	var seeds []string
	for _, id := range ids {
		node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: id, Cluster: "app", Seeds: seeds, Transport: memory.Config{Network: network}})
		must(t, err)
		t.Cleanup(func() { _ = node.Close() })
		nodes, seeds = append(nodes, node), []string{node.LocalAddr().String()}
	}
	return nodes
}
