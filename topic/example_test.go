package topic_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/wire"
)

var deployed = topic.New[wire.StringValue]("releases/deployed")

func Example() {
	c, err := sim.New(sim.Options{Nodes: 3, Converged: true})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, node, sender := context.Background(), c.Node("n0"), c.Node("n1")

	messages, err := deployed.Subscribe(ctx, node)
	if err != nil {
		log.Fatal(err)
	}
	node.Go(func() {
		for m := range messages {
			if m.Missed {
				fmt.Println("messages may be missing")
			} else {
				fmt.Println(m.Sender, "has deployed", m.Value.Value)
			}
		}
	})

	publisher, err := deployed.Publisher(sender)
	if err != nil {
		log.Fatal(err)
	}
	if err := publisher.Publish(&wire.StringValue{Value: "v1.4"}); err != nil {
		log.Fatal(err)
	}

	c.At(10*time.Second, sender.Crash)
	if err := c.Run(time.Minute); err != nil {
		log.Fatal(err)
	}
	// Output:
	// n1 has deployed v1.4
	// messages may be missing
}
