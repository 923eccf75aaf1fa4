package main

import "context"

// placementsPart is the part of the agent for placements.
type placementsPart struct{}

func (*placementsPart) register(agentFlags) {}

func (*placementsPart) prepare(*agentConfig) error { return nil }

func (*placementsPart) start(context.Context, *runningAgent) error { return nil }

func (*placementsPart) stop(context.Context) {}
