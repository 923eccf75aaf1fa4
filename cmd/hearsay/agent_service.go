package main

import "context"

// servicePart is the part of the agent for the local service's checks and changes.
type servicePart struct{}

func (*servicePart) register(agentFlags) {}

func (*servicePart) prepare(*agentConfig) error { return nil }

func (*servicePart) start(context.Context, *runningAgent) error { return nil }

func (*servicePart) stop(context.Context) {}
