package config

// agentSection is the section that only "hearsay agent" and package app read. Another program that accepted it would seem to run handlers
// and checks.
const agentSection = "agent"

// agentOnly is the problem of the section in any other program.
const agentOnly = `is only for "hearsay agent" and for services that leave their settings to package app; ` +
	`this program would ignore it: remove it`

// quorumSection is the only section within another.
const quorumSection = agentSection + ".quorum"

// AgentTable returns the settings of the section agent, bound to new values. The reader may need several attempts. The
// values of the last call are the result.
type AgentTable func() []Setting

func (s *Settings) isForAgent() bool { return s.agent != nil }
