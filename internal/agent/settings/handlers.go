package settings

// Handlers has the settings for the handlers of calls.
type Handlers struct{}
