package main

import "context"

// handlersPart is the part of the agent for the handlers of calls.
type handlersPart struct{}

func (*handlersPart) register(agentFlags) {}

func (*handlersPart) prepare(*agentConfig) error { return nil }

func (*handlersPart) start(context.Context, *runningAgent) error { return nil }

func (*handlersPart) stop(context.Context) {}
