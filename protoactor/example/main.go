// Command example runs virtual actors of protoactor-go in several processes, with HTTP in front. Without arguments it
// starts three members; "example member" is one of them. The README describes what to try.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 0:
		err = launch(ctx)
	case args[0] == "member":
		err = newMember(args[1:]).run(ctx)
	default:
		fmt.Fprintln(os.Stderr, "usage: example             starts three members\n       example member -h   lists the flags of one member")
		os.Exit(2)
	}
	if err != nil {
		log.Fatal(err)
	}
}
