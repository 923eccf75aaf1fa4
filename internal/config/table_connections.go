package config

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// This file has the settings that QUIC and TCP share, with the same ranges and defaults.

// tlsValues are the values of the section tls. Its table describes them.
type tlsValues struct {
	certFile, keyFile, caFile, crlFile string
	reloadInterval                     time.Duration
	postQuantum                        bool
}

// tlsSettings are inherited by the settings of the same names in the sections quic and tcp.
func tlsSettings(s *Settings) []Setting {
	const needed = "none. Required for QUIC and TCP"
	return []Setting{
		certFile(tlsSection, &s.tls.certFile).WithDefault(needed),
		keyFile(tlsSection, &s.tls.keyFile).WithDefault(needed),
		caFile(tlsSection, &s.tls.caFile).WithDefault(needed),
		crlFile(tlsSection, &s.tls.crlFile),
		reloadInterval(tlsSection, &s.tls.reloadInterval),
		postQuantum(tlsSection, &s.tls.postQuantum),
	}
}

func certFile(section string, field *string) Setting {
	return File(section+".cert_file", field,
		"The node's certificate for mutual TLS, followed by any intermediates, in PEM format. The path may contain `{node_id}`.")
}

func keyFile(section string, field *string) Setting {
	return File(section+".key_file", field, "The private key of the certificate, in PEM format. The path may contain `{node_id}`.")
}

func caFile(section string, field *string) Setting {
	return File(section+".ca_file", field, "The certificates of the CAs trusted to issue peer certificates, in PEM format.")
}

func crlFile(section string, field *string) Setting {
	return File(section+".crl_file", field,
		"The [certificate revocation lists](../operate/keys.md) of the CAs, in PEM or DER format.").
		WithDefault("none")
}

func reloadInterval(section string, field *time.Duration) Setting {
	return Duration(section+".reload_interval", bounds.MinReloadInterval, bounds.MaxReloadInterval, quic.DefaultReloadInterval, field,
		"How often to check the certificate, key, CA and revocation files for changes.")
}

func postQuantum(section string, field *bool) Setting {
	return Boolean(section+".post_quantum", field,
		"Enables the hybrid key exchange X25519MLKEM768, at the cost of more CPU time and an extra packet per handshake.")
}

func maxConnections(section string, field *int) Setting {
	return Number(section+".max_connections", "connections", bounds.MinConnections, bounds.MaxConnections, quic.DefaultMaxConnections,
		field,
		"Maximum number of open connections. A node normally needs about ten, but a seed, or a node waiting for convergence,"+
			" temporarily has one per member.")
}

func dialTimeout(section string, field *time.Duration) Setting {
	return Duration(section+".dial_timeout", bounds.MinDialTimeout, bounds.MaxDialTimeout, quic.DefaultDialTimeout, field,
		"Time limit for a handshake.")
}

func idleTimeout(section string, field *time.Duration) Setting {
	return Duration(section+".idle_timeout", bounds.MinIdleTimeout, bounds.MaxIdleTimeout, quic.DefaultIdleTimeout, field,
		"Closes a connection that has received nothing for this long. Allow at least 60 probe intervals to avoid needless handshakes.")
}
