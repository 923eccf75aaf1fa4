package settings

// Access has the settings for DNS and access to the admin API.
type Access struct{}
