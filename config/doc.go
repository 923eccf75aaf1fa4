// Package config reads the configuration of a node from a YAML file,
// environment variables and flags.
//
//	cluster: demo
//	node_id: node-1
//	transport: udp
//	seeds: [seed-1.example.com:7946, 192.0.2.7:7946]
//	listen: :7946
//	tls: {ca_file: ca.pem, cert_file: node-1.pem, key_file: node-1.key}
//	udp: {key_file: keys}
//
// The setting transport selects udp, quic or tcp, and nothing else in this file has to
// change with it. listen serves all of them, tls serves QUIC and TCP, and UDP has a shared
// key. The section with the name of a transport tunes it, and overrides listen and tls.
// additional_transports lists further ones, for a cluster that migrates from one
// transport to another. Settings that TCP still lacks are inherited from quic, and
// addresses and filters also from udp.
//
// A program starts a node from its
// configuration file like this:
//
//	settings, err := config.Load("node.yaml", os.Environ(), nil)
//	if err != nil {
//		log.Fatal(err)
//	}
//	cfg, err := settings.Config()
//	if err != nil {
//		log.Fatal(err)
//	}
//	node, err := hearsay.Start(ctx, cfg)
//
// A program with a fixed transport can fill hearsay.Config itself. It then
// needs neither this package nor YAML nor the other transports.
//
// Every setting of a UDP node has a default. A node without a configuration has the
// host name as its ID and accepts only nodes on the same host.
//
// An application can keep its own settings in the same file. If the file has the
// top-level key hearsay, all settings of this package are below it:
//
//	database: db.example.com
//	hearsay:
//	  seeds: [seed-1.example.com:7946]
//
// The section agent is for the command "hearsay agent" and for package app. Load rejects it, because
// another program would not run its handlers and checks.
//
// # Sources
//
// A setting is taken from the last of these sources that has it: the defaults,
// the file, the environment, the flags. The environment variable of a setting
// is HEARSAY_ and its name in capitals, with _ for a dot: HEARSAY_TLS_CA_FILE.
// An empty variable counts as not set. Lists are separated by commas.
//
// A variable or a flag replaces a whole list, with a warning if that discards entries.
// HEARSAY_ADD_LABELS=canary=yes and the flag labels+=canary=yes add to it. The file can
// also be a directory, whose files [Load] merges.
//
// # Errors
//
// Every number and duration has a unit, a minimum and a maximum.
// Load returns either valid settings or an *Error with all problems. Each
// problem has its place and the remedy:
//
//	node.yaml:3: transprot: is not a setting, did you mean "transport"?
//	node.yaml:6: listen: "n1:7946" is not an IP address with a port: …
//	environment: HEARSAY_PROBE_INTERVAL: 1 has no unit: write 1s or 1ms
//
// [docs/reference/configuration.md] lists all settings. It is generated from the table that
// this package uses to read them.
//
// [docs/reference/configuration.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/configuration.md
package config
