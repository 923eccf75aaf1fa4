package config

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// minimal contains, for each transport, a file with the required settings.
var minimal = map[string]string{
	"udp": `
cluster: demo
node_id: n1
transport: udp
udp:
  listen: 127.0.0.1:0
  insecure: true
`,
	"quic": `
cluster: demo
node_id: n1
transport: quic
quic:
  listen: 127.0.0.1:0
  cert_file: "{node_id}.pem"
  key_file: "{node_id}.key"
  ca_file: ca.pem
`,
	"tcp": `
cluster: demo
node_id: n1
transport: tcp
tcp:
  cert_file: "{node_id}.pem"
  key_file: "{node_id}.key"
  ca_file: ca.pem
`,
	"memory": `
cluster: demo
node_id: n1
transport: memory
`,
}

// complete returns settings that are valid for every transport.
func complete(t interface {
	Helper()
	Fatal(...any)
}) *Settings {
	t.Helper()
	s, err := Parse("quic.yaml", []byte(minimal["quic"]), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.UDP.Listen, s.UDP.Insecure = s.QUIC.Listen, true
	s.TCP.Listen, s.TCP.Insecure = s.QUIC.Listen, true
	return s
}

// validate returns the problems that the package behind a section finds.
func validate(s *Settings, section string) error {
	switch section {
	case "":
		_, err := s.Config()
		return err
	case "udp":
		return s.UDP.Validate()
	case "tcp":
		return s.TCP.Validate()
	case "quic":
		return s.QUIC.Validate()
	}
	return s.Memory.Network.Validate()
}

// adjust changes the settings that limit the one under test, which has its
// minimum or its maximum.
func adjust(s *Settings, key string, isMax bool) {
	switch key {
	case "gossip_interval":
		s.Node.ProbeInterval = time.Minute
	case "pause_tolerance":
		s.Node.ProbeInterval = 10 * time.Millisecond
		if isMax {
			s.Node.ProbeInterval = time.Minute
		}
	case "udp.max_datagram_bytes":
		s.UDP.ReceiveMaxBytes = bounds.MaxUDPReceiveBytes
	case "udp.receive_max_bytes":
		s.UDP.MaxDatagramBytes = udp.MinMaxDatagramBytes
	case "quic.max_datagram_bytes":
		s.QUIC.MaxEnvelopeBytes = 1 << 20
	case "quic.max_envelope_bytes":
		s.QUIC.MaxDatagramBytes, s.QUIC.StreamBytes = 512, 1<<30
	case "quic.stream_bytes":
		s.QUIC.MaxDatagramBytes, s.QUIC.MaxEnvelopeBytes = 512, 512
	case "quic.backoff_min":
		s.QUIC.BackoffMax = 10 * time.Minute
	case "quic.backoff_max":
		s.QUIC.BackoffMin = time.Millisecond
	case "quic.keep_alive":
		s.QUIC.IdleTimeout = 2 * time.Hour
	case "memory.datagram_budget":
		s.Memory.Network.MaxEnvelopeBytes = 1 << 20
	case "memory.max_envelope_bytes":
		s.Memory.Network.DatagramBudget = 512
	}
}
