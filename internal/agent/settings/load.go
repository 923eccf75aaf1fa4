package settings

import (
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Load reads the configuration of an agent: the settings of its node, and its own. The error is a *config.Error.
// File names still contain {node_id}, because the ID may come from the data directory: see Agent.ExpandNames.
func Load(path string, environ, flags []string) (*config.Settings, *Agent, error) {
	var a *Agent
	node, err := config.LoadAgent(func() []config.Setting {
		a = new(Agent)
		return a.Table()
	}, path, environ, flags)
	if err != nil {
		return nil, nil, err
	}
	return node, a, nil
}

// ExpandNames replaces {node_id} in the names of the agent's files.
func (a *Agent) ExpandNames(node *config.Settings) {
	a.Service.ChangesFile = node.Expand(a.Service.ChangesFile)
	for i, c := range a.Service.Checks {
		a.Service.Checks[i].CAFile = node.Expand(c.CAFile)
	}
	a.Store.File = node.Expand(a.Store.File)
	a.Quorum.Dir = node.Expand(a.Quorum.Dir)
}
