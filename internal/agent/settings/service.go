package settings

// Service has the settings for the local service's checks and changes.
type Service struct{}
