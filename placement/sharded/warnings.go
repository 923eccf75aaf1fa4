package sharded

// warnOfSettings logs the settings that work, but are less safe than they look. They are no findings, because they can be
// intended, and hearsay doctor would then fail forever.
func (s *Service) warnOfSettings() {
	warn := func(problem, remedy string) {
		s.node.Go(func() { s.log.Warn(problem, "placement", s.config.Placement.Name, "remedy", remedy) })
	}
	if s.config.Service != "" && s.config.Scheme == "http" && s.runtime.Encrypted() {
		warn("the node's transport is encrypted, but this sharded service forwards HTTP requests in plaintext",
			`serve TLS, and set Config.Scheme to "https" and Config.Client to a client that trusts your CA; or use typed methods, and leave Config.Service unset`)
	}
	if s.disk != nil && s.quorum == nil {
		warn("this sharded service has a DurableStore but no quorum, so a restart can lose confirmed writes or bring back deleted keys",
			"set Config.Placement.Quorum; in a running cluster, follow docs/operate/switch-to-quorum.md")
	}
}
