package config

// handlerSettings are the agent's settings for the handlers of calls.
func handlerSettings() []setting { return nil }
