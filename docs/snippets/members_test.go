package snippets_test

import (
	"bufio"
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// This file has the code of the comment of package hearsay.

func printMembers(ctx context.Context, id string, listen netip.AddrPort, seeds []string) error {
	node, err := hearsay.Start(ctx, hearsay.Config{
		NodeID:    id,
		Cluster:   "demo",
		Seeds:     seeds,
		Transport: udp.Config{Listen: listen, KeyFile: "keys"}, // from "hearsay keygen -file keys"
	})
	if err != nil {
		return err
	}
	for event := range node.Events(ctx, 64) {
		if update, ok := event.(hearsay.TopologyUpdated); ok {
			fmt.Println(update.View)
		}
	}
	return node.Leave(context.Background())
}

func TestPrintMembers(t *testing.T) {
	testenv.Kernel(t)
	t.Chdir(t.TempDir())
	if err := udp.WriteKeyFile("keys", udp.NewKey()); err != nil {
		t.Fatal(err)
	}
	listen := netip.MustParseAddrPort("127.0.0.1:0")
	seed, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: "seed", Cluster: "demo", Transport: udp.Config{Listen: listen, KeyFile: "keys"}})
	if err != nil {
		t.Fatal(err)
	}
	defer seed.Close()
	output, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	defer func(original *os.File) { os.Stdout = original }(os.Stdout)
	os.Stdout = input

	ctx, cancel := context.WithCancel(testenv.Context(t))
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		defer input.Close()
		ended <- printMembers(ctx, "printer", listen, []string{seed.LocalAddr().String()})
	}()
	hasPrintedSeed := false
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if strings.Contains(lines.Text(), "seed") {
			hasPrintedSeed = true
			cancel()
		}
	}
	if err := <-ended; err != nil || !hasPrintedSeed {
		t.Errorf("error %v; the seed was printed: %t", err, hasPrintedSeed)
	}
}
