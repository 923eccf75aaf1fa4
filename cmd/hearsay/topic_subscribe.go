package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

func subscribeCommand(h host) *cobra.Command {
	f := nodeFlags{host: h}
	var asJSON bool
	c := &cobra.Command{
		Use:   "subscribe TOPIC",
		Short: "Stream the messages of a topic",
		Long: `Prints a line with the sender and the quoted payload of each message, until interrupted. A typed
message is printed as JSON, by the agent's -schema or else by the members' own descriptions.
-timeout limits only the time to subscribe.

A notice says that earlier messages may have been missed. The first line is always one. If the
node stops, or disconnects a reader that has stalled, so is the last line, and the exit code is 1.`,
		Example: `  hearsay subscribe deploy
  hearsay subscribe cache/drop -json`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, operands []string) error {
			if err := checkTopic(operands[0]); err != nil {
				return err
			}
			return f.subscribe(c.Context(), operands[0], func(m admin.TopicMessage) error {
				return printTopicMessage(c.OutOrStdout(), m, asJSON)
			})
		},
	}
	f.register(c.Flags())
	c.Flags().BoolVar(&asJSON, "json", false,
		"print each line as a JSON object: missed, or sender and one of text, base64 and json; decoded has the JSON of an encoded message")
	return c
}

func (f *nodeFlags) subscribe(ctx context.Context, name string, handle func(admin.TopicMessage) error) error {
	node, err := f.connect()
	if err != nil {
		return err
	}
	defer node.Close()
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(f.timeout, cancel)
	defer timeout.Stop()
	for m, err := range node.Subscribe(reading, name) {
		timeout.Stop()
		switch {
		case errors.Is(err, admin.ErrDisconnected):
			return errors.New("the subscription has ended, because the node has stopped or the output was not read: run the command again")
		case err != nil:
			return withRemedy(f.address, err)
		}
		if err := handle(m); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return nil // interrupted
	}
	return fmt.Errorf("no answer from %s within %v: give a longer -timeout", f.address, f.timeout)
}

// printTopicMessage prints one line. No sender and no payload can make it look like a notice.
func printTopicMessage(w io.Writer, m admin.TopicMessage, asJSON bool) (err error) {
	switch {
	case asJSON:
		err = json.NewEncoder(terminal.Escaped(w)).Encode(m)
	case m.Missed:
		_, err = fmt.Fprintln(w, "(earlier messages may have been missed)")
	case m.IsJSON:
		_, err = fmt.Fprintf(w, "%s: %s\n", cli.Word(m.Sender), terminal.Printable(string(m.Payload)))
	case m.Decoded != nil:
		_, err = fmt.Fprintf(w, "%s: %s\n", cli.Word(m.Sender), terminal.Printable(string(m.Decoded)))
	default:
		_, err = fmt.Fprintf(w, "%s: %s\n", cli.Word(m.Sender), strconv.QuoteToGraphic(string(m.Payload)))
	}
	return err
}
