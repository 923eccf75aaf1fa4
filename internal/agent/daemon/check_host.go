package daemon

import (
	"context"
	"slices"
)

// Some problems depend on the addresses, permissions or data of this host. A start, a reload and -check -this-host fail for them.
// A plain -check may be a pipeline's, for another host, so it only warns. The exception is a check that finds the agent which it is
// about (check_running.go). It fails for the settings that a restart would change. The others work for that agent, which may have
// rights or a PATH that its user lacks in a shell.

// aboutHost is the context with which such a warning is logged, so that it passes -strict.
var aboutHost = context.WithValue(context.Background(), aboutHostKey{}, true)

type aboutHostKey struct{}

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
	c.Log.WarnContext(aboutHost, "the agent could not start on this host as this user; add -this-host to fail the check for that",
		"error", c.Options.Names.Reword(err))
	return nil
}

// WarnAboutHost logs a warning that depends on this host. It fails -strict only where HostProblem would return an error.
func (c *Config) WarnAboutHost(keys []string, message string, args ...any) {
	if !c.mustWorkHere(keys) {
		c.Log.WarnContext(aboutHost, message, args...)
		return
	}
	c.Log.Warn(message, args...)
}
