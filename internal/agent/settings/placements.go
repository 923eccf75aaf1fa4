package settings

// Placements has the settings for placements.
type Placements struct{}
