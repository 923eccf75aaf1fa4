package testpb

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/hearsayproto"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// These are set before the init functions of the generated files have run.
var (
	earlyTopic = hearsayproto.NewTopic[Legacy]("early")
	_          = hearsayproto.NewMethod[Order, Parcel]("early")
	_          = hearsayproto.DeclareMap[Order]("early")
)

func TestSimulatedTopicCanBeDeclaredBesideItsGeneratedType(t *testing.T) {
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	publisher, err := earlyTopic.Publisher(c.Node("n0"))
	if err == nil {
		err = publisher.Publish(&Legacy{Id: new("a")})
	}
	if err != nil {
		t.Error(err)
	}
}
