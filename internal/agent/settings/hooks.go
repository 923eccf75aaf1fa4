package settings

// Hooks has the settings for the programs that react to changes.
type Hooks struct{}
