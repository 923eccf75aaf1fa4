// Command codec compares hearsay's generated code with protobuf-go and vtprotobuf on the gossip message. It fails unless hearsay is
// twice as fast as protobuf-go and as fast as vtprotobuf. "make compare NAME=codecs" runs it.
//
// It generates the code of the three codecs in a temporary module, and builds and runs a program there. Package turns has what
// that program does.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/tools/compare/codec/turns"
)

var checkout = flag.String("checkout", "../../..", "`folder` with the version of hearsay to measure")

func main() {
	// The program that measures gets these flags.
	passed := flag.NewFlagSet("", flag.ExitOnError)
	new(turns.Options).Register(passed)
	passed.VisitAll(func(f *flag.Flag) { flag.Var(f.Value, f.Name, f.Usage) })
	flag.Parse()
	var arguments []string
	flag.Visit(func(f *flag.Flag) {
		if passed.Lookup(f.Name) != nil {
			arguments = append(arguments, "-"+f.Name+"="+f.Value.String())
		}
	})

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, arguments); err != nil {
		fmt.Fprintln(os.Stderr, "codec:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, arguments []string) error {
	folder, err := os.MkdirTemp("", "codec")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	program, err := build(ctx, folder, *checkout)
	if err != nil {
		return err
	}
	command := exec.CommandContext(ctx, program, arguments...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	if err := command.Run(); err != nil {
		return fmt.Errorf("%s: %w", filepath.Base(program), err)
	}
	return nil
}
