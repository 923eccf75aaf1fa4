package daemon

import (
	"github.com/hearsay-gossip/hearsay/internal/basics/strict"
)

// HostProblem takes an error, or nil, that depends on the addresses, permissions or data of this host. Pipelines check the
// configurations of other hosts, so a plain -check logs it and returns nil. A start, a reload and -this-host return it.
func (c *Config) HostProblem(err error) error {
	if err == nil || !c.mayRunElsewhere {
		return err
	}
	c.Log.Warn("the agent could not start on this host as this user; add -this-host to fail the check for that", "error", c.Options.Names.Reword(err))
	return nil
}

// warnAboutHost logs a warning that depends on this host. It fails -strict only together with -this-host.
func (c *Config) warnAboutHost(message string, args ...any) {
	if c.mayRunElsewhere {
		c.Log.Warn(message, args...)
		return
	}
	strict.Warn(c.Log, message, args...)
}
