package agent

import (
	"context"
	"io"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

// agent is a daemon with the agent's parts.
type agent struct {
	*daemon.Daemon
	service servicePart
	reloads reloader
	parts   []daemon.Part
}

func newAgent(o daemon.Options) *agent {
	a := new(agent)
	a.reloads.agent = a
	handlers := new(handlersPart)
	a.parts = []daemon.Part{
		handlers, // first, because callers wait for a missing handler only in the node's first second
		new(memoryPart),
		new(daemon.StorePart), // early, because other members wait for its file only when they know of it
		&a.service,
		new(daemon.QuorumPart),
		new(placementsPart),
		&hooksPart{service: &a.service},
		new(keyHooksPart),
		&subscribersPart{handlers: handlers},
		new(publisherPart),
		straysPart{},
		&dnsPart{service: &a.service},
		&a.reloads, // last, because a reload uses the other parts
	}
	a.Daemon = daemon.New(o, daemon.Kind{
		Name:           "agent",
		AlreadyRunning: "an agent is running on this host: to start a second one, give other values for -id, -listen and -admin",
		Parts:          a.parts,
		Complete:       (*daemon.Config).KeepNodeID,
	})
	return a
}

// Run runs an agent until its node has ended, as daemon.Daemon.Run describes.
func Run(ctx context.Context, o daemon.Options) error {
	hangUps, release := o.Host.CatchHangUps() // one during the start must not end the agent
	defer release()
	a := newAgent(o)
	a.reloads.hangUps = hangUps
	return a.Run(ctx)
}

// Check checks the configuration of an agent, as daemon.Daemon.Check describes.
func Check(ctx context.Context, o daemon.Options, how daemon.CheckOptions, out io.Writer) error {
	return newAgent(o).Check(ctx, how, out)
}
