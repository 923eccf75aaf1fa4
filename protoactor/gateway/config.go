package gateway

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// Config is the configuration of a gateway.
type Config struct {
	// Cluster is the name that the actor systems pass to cluster.Configure.
	Cluster string
	// Listen is the host and TCP port on which the gateway listens. With port 0, the system chooses one.
	Listen string
	// Advertise is the host and port to which actor systems connect. The default is the address of the listener.
	Advertise string
	// TLS is for the connections in both directions, and is required. It needs a certificate for client and server
	// authentication, RootCAs, ClientCAs, and ClientAuth tls.RequireAndVerifyClientCert. Without a ServerName, the
	// certificate of each actor system must have the host of its address.
	TLS *tls.Config
	// Allow lists the networks that the gateway may connect to, separated by commas: "10.0.0.0/24, fd00::/64". Setting
	// it also disables proxies. If it is empty, the gateway connects to any address that a member publishes.
	Allow string
}

func (c Config) networks() (all []netip.Prefix, err error) {
	if c.Allow == "" {
		return nil, nil
	}
	for text := range strings.SplitSeq(c.Allow, ",") {
		network, err := netip.ParsePrefix(strings.TrimSpace(text))
		if err != nil || network.Addr().Is4In6() {
			return nil, fmt.Errorf(`Config.Allow has %q, which is not a network: write it as "10.0.0.0/24, fd00::/64"`, text)
		}
		all = append(all, network)
	}
	return all, nil
}

// check returns all problems of the configuration, joined.
func (c Config) check() error {
	_, err := c.networks()
	problems := []error{err}
	require := func(isSo bool, problem string) {
		if !isSo {
			problems = append(problems, errors.New(problem))
		}
	}
	require(c.Cluster != "", "Config.Cluster is empty: give the name that the actor systems pass to cluster.Configure")
	require(c.Listen != "", `Config.Listen is empty: give a host and a port, such as "10.0.0.7:8080"`)
	require(c.TLS != nil, "Config.TLS is nil, and protoactor-go's gossip trusts any peer: set it for mutual TLS, and give "+
		"the actor systems the same with remote.WithServerOptions and remote.WithDialOptions")
	if t := c.TLS; t != nil {
		require(len(t.Certificates) > 0 || t.GetCertificate != nil && t.GetClientCertificate != nil,
			"Config.TLS has no certificate: set Certificates, or both GetCertificate and GetClientCertificate")
		require(t.ClientAuth == tls.RequireAndVerifyClientCert,
			"Config.TLS does not verify clients: set ClientAuth to tls.RequireAndVerifyClientCert")
		require(!t.InsecureSkipVerify,
			"Config.TLS does not verify servers: remove InsecureSkipVerify, and set ServerName if certificates lack the hosts")
		require(t.RootCAs != nil && t.ClientCAs != nil,
			"Config.TLS trusts all public CAs: set RootCAs and ClientCAs to the cluster's CA")
		require(t.GetConfigForClient == nil,
			"Config.TLS has GetConfigForClient, which can switch verification off: use GetCertificate to change certificates")
	}
	return errors.Join(problems...)
}
