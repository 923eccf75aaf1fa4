package settings

// Agent is the section agent.
type Agent struct {
	// Directory is that of the configuration file, or "." without one. Relative names of programs start there.
	Directory string

	Service    Service
	Handlers   Handlers
	Hooks      Hooks
	Access     Access
	Placements Placements
	Quorum     Quorum

	Subscribers []Subscriber
}

// Load is config.Load for the agent: it also reads the section agent. node is a *config.Settings. Package config sets
// the variable when it is initialized.
var Load func(path string, environ, flags []string) (node any, agent *Agent, err error)
