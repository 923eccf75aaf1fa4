package main

import "context"

// hooksPart is the part of the agent for the programs that react to changes.
type hooksPart struct{}

func (*hooksPart) register(agentFlags) {}

func (*hooksPart) prepare(*agentConfig) error { return nil }

func (*hooksPart) start(context.Context, *runningAgent) error { return nil }

func (*hooksPart) stop(context.Context) {}
