package config

// serviceSettings are the agent's settings for the local service's checks and changes.
func serviceSettings() []setting { return nil }
