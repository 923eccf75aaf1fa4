package config

// placementSettings are the agent's settings for placements.
func placementSettings() []setting { return nil }
