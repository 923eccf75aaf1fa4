package config

// accessSettings are the agent's settings for DNS and access to the admin API.
func accessSettings() []setting { return nil }
