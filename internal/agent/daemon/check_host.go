package daemon

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/strict"
)

// Some problems depend on the addresses, permissions or data of this host. A start, a reload and -check -this-host fail for them.
// A plain -check may be a pipeline's, for another host, so it only warns. The exception is a check that finds the agent which it is
// about (check_running.go). It fails for the settings that a restart would change. The others work for that agent, which may have
// rights or a PATH that its user lacks in a shell.

// mustWorkHere reports whether a problem of this host is an error, if these settings have caused it.
func (c *Config) mustWorkHere(keys []string) bool {
	if !c.mayRunElsewhere {
		return true
	}
	if c.running == nil {
		return false
	}
	checked := c.digests()
	return slices.ContainsFunc(keys, func(key string) bool { return checked[key] != c.running.Digests[key] })
}

// HostProblem takes an error, or nil, that depends on this host, and the keys of the settings that lead to it. It returns the
// error, or logs it and returns nil.
func (c *Config) HostProblem(err error, keys ...string) error {
	if err == nil || c.mustWorkHere(keys) {
		return err
	}
	c.Log.Warn("the agent could not start on this host as this user; add -this-host to fail the check for that", "error", c.Options.Names.Reword(err))
	return nil
}

// warnAboutHost logs a warning that depends on this host. It fails -strict only where HostProblem would return an error.
func (c *Config) warnAboutHost(keys []string, message string, args ...any) {
	if !c.mustWorkHere(keys) {
		c.Log.Warn(message, args...)
		return
	}
	strict.Warn(c.Log, message, args...)
}
