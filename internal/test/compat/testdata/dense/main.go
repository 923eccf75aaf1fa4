// Command dense is a member that reads the sheets of the others. For each it publishes a label with the title and
// the number of cells. The tests build it with today's code, and with that of each release. Its arguments are a
// configuration file and settings.
//
// The generator of a4d55d8 has written gen/. Do not generate it again: tests rely on its earlier limits.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	densev1 "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/dense/gen/dense/v1"
)

func main() {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	settings, err := config.Load(os.Args[1], nil, os.Args[2:])
	must(err)
	cfg, err := settings.Config()
	must(err)
	node, err := hearsay.Start(context.Background(), cfg)
	must(err)
	sheets, err := hearsay.Open(node, densev1.NewSheetReplica())
	must(err)
	for change := range sheets.Changes(running) {
		if sheet, ok := sheets.Of(change.Member); ok {
			must(node.Metadata().SetLabelsEntry(change.Member, fmt.Sprint(sheet.Title, " ", len(sheet.Cells))))
		}
	}
	must(node.Leave(context.Background()))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
