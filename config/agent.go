package config

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// agentSection is the section that only "hearsay agent" reads. A program that accepted it would seem to run handlers
// and checks.
const agentSection = "agent"

// agentOnly is the problem of the section in any other program.
const agentOnly = `is only for "hearsay agent", and this program would run none of its handlers, checks or other parts: remove it`

func init() {
	settings.Load = func(path string, environ, flags []string) (any, *settings.Agent, error) {
		s, err := load(true, path, environ, flags)
		if err != nil {
			return nil, nil, err
		}
		s.agent.Service.ChangesFile = s.expand(s.agent.Service.ChangesFile)
		s.agent.Quorum.Dir = s.expand(s.agent.Quorum.Dir)
		return s, &s.agent, nil
	}
}

// agentTable returns all settings of an agent in the order of the documentation.
func agentTable() []setting {
	return slices.Concat(table(), serviceSettings(), handlerSettings(), hookSettings(), subscriberSettings(), accessSettings(), placementSettings(), quorumSettings())
}

// tableFor returns the settings of an agent, or those of any other program.
func tableFor(isForAgent bool) []setting {
	if isForAgent {
		return agentTable()
	}
	return table()
}
