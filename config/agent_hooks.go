package config

// hookSettings are the agent's settings for the programs that react to changes.
func hookSettings() []setting { return nil }
