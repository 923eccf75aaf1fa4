package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/topic"
)

func publishCommand(h host) *cobra.Command {
	f := nodeFlags{host: h}
	var isWaiting bool
	c := &cobra.Command{
		Use:   "publish TOPIC [PAYLOAD|-]",
		Short: "Send a message to the subscribers of a topic",
		Long: `Publishes a message, and returns as soon as the node has queued it. Each subscriber gets the
message, or a notice that it may have missed some. Nothing is stored for later subscribers, and
a topic without subscribers is not an error.

An agent's first message waits until all members know that it publishes. For as long as they do
not, the exit code is 4, and the message may still arrive.

PAYLOAD is up to 128 KiB of any bytes, or "-" to read them from standard input. It defaults to
an empty message. If the agent's -schema declares the topic, the payload is JSON.`,
		Example: `  hearsay publish deploy v1.4.2
  hearsay publish cache/drop logo.png -wait`,
		SuggestFor:        []string{"event"},
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, operands []string) error {
			if err := checkTopic(operands[0]); err != nil {
				return err
			}
			payload, err := readPayload(c, operands[1:])
			if err != nil {
				return err
			}
			return f.publish(c, operands[0], payload, isWaiting)
		},
	}
	f.register(c.Flags())
	c.Flags().BoolVar(&isWaiting, "wait", false, "wait until all live subscribers have queued the message; the exit code is 4 if some have not")
	return c
}

// checkTopic refuses the names that would not reach the node as they are. The node checks the rest.
func checkTopic(name string) error {
	if name == "" || !utf8.ValidString(name) {
		return cli.Usagef("TOPIC %q: give a non-empty UTF-8 string", name)
	}
	return nil
}

// readPayload returns the payload that an optional operand stands for.
func readPayload(c *cobra.Command, operands []string) (_ []byte, err error) {
	if len(operands) == 0 {
		if isRedirected(c.InOrStdin()) { // it may belong to a loop around the command, so it must not be read
			fmt.Fprintln(c.ErrOrStderr(), `hearsay: publishing an empty message; to publish standard input, put "-" after the topic`)
		}
		return nil, nil
	}
	payload := operands[0]
	if payload == "-" {
		if payload, err = readInput(c.Context(), c.InOrStdin(), fmt.Sprint("a message is limited to ", topic.MaxBytes)); err != nil {
			return nil, err
		}
	}
	if payload == "" { // a failed step of a script must not reach all subscribers
		return nil, cli.Usagef("the payload is empty; to publish an empty message, omit it")
	}
	return []byte(payload), nil
}

// isRedirected reports whether an input is a pipe or a file with content.
func isRedirected(input io.Reader) bool {
	file, isFile := input.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	return err == nil && (info.Mode()&os.ModeNamedPipe != 0 || info.Size() > 0)
}

func (f *nodeFlags) publish(c *cobra.Command, name string, payload []byte, isWaiting bool) error {
	node, err := f.connect()
	if err != nil {
		return err
	}
	defer node.Close()
	ctx, cancel := context.WithTimeoutCause(c.Context(), f.timeout, fmt.Errorf("not completed within %v", f.timeout))
	defer cancel()
	var wait time.Duration
	if isWaiting {
		wait = f.timeout - min(f.timeout/10, maxAnswerMargin)
	}
	err = node.Publish(ctx, name, payload, wait)
	if refusal, ok := errors.AsType[*admin.Error](err); ok && refusal.Code == admin.CodeUnconfirmed {
		return cli.WithCode(exitNotConverged, err.Error())
	}
	return withRemedy(f.address, err)
}
