package config

// RealAgent is the table of the agent. TestMain sets it, because only an external test can import that.
var RealAgent AgentTable

// agentTable returns all settings of an agent.
func agentTable() []Setting { return table(&Settings{agent: RealAgent()}) }
