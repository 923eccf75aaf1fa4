package demo

// A cluster on real hosts needs keys or certificates, and agreed ports. This file stands in for that set-up.

import (
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// prepare reads a configuration as if it were a file in dir, and creates the credentials that it names there. Each node gets
// a free port, and the first has no seeds.
func prepare(configuration []byte, dir string) (*config.Settings, error) {
	settings, err := config.Parse(filepath.Join(dir, "cluster.yaml"), configuration, nil, []string{"listen=127.0.0.1:0"})
	if err != nil {
		return nil, err
	}
	settings.Node.Seeds = nil
	if err := udp.WriteKeyFile(filepath.Join(dir, "keys"), udp.NewKey()); err != nil { // as "hearsay keygen" does
		return nil, err
	}
	return settings, writeCertificates(settings.Node.Cluster, filepath.Join(dir, "certs"))
}

// writeCertificates does what "hearsay cert" does.
func writeCertificates(cluster, dir string) error {
	ca, err := devca.New(cluster, devca.Options{})
	if err != nil {
		return err
	}
	for _, id := range nodeIDs {
		certificate, err := ca.Issue(id, devca.Options{})
		if err != nil {
			return err
		}
		if err := certificate.Write(dir, false); err != nil {
			return err
		}
	}
	return ca.Write(dir, false)
}
