package main

import "context"

// accessPart is the part of the agent for DNS and access to the admin API.
type accessPart struct{}

func (*accessPart) register(agentFlags) {}

func (*accessPart) prepare(*agentConfig) error { return nil }

func (*accessPart) start(context.Context, *runningAgent) error { return nil }

func (*accessPart) stop(context.Context) {}
