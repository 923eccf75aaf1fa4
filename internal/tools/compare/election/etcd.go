//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// leaseSeconds is the time after which a session of hearsay expires.
const leaseSeconds = 5

// etcdProgram is the path of the server. compare sets it before the first cluster starts.
var etcdProgram string

func clientURL(host int) string { return fmt.Sprint("http://127.0.0.1:", 2370+host) }

func peerURL(host int) string { return fmt.Sprint("http://127.0.0.1:", 2380+host) }

// etcdCommand runs a member with the default times, and without TLS.
func etcdCommand(host int) []string {
	var peers []string
	for peer := range hostCount {
		peers = append(peers, hostName(peer)+"="+peerURL(peer))
	}
	return []string{
		etcdProgram, "--name", hostName(host), "--data-dir", "data", "--initial-cluster", strings.Join(peers, ","),
		"--listen-client-urls", clientURL(host), "--advertise-client-urls", clientURL(host),
		"--listen-peer-urls", peerURL(host), "--initial-advertise-peer-urls", peerURL(host),
	}
}

// etcdContender uses only the member on its own host, so a survivor never has to connect again.
type etcdContender struct {
	client *clientv3.Client
	host   int
}

func openEtcd(host int) (contender, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{clientURL(host)}})
	return etcdContender{client, host}, err
}

func (c etcdContender) role(ctx context.Context) role {
	switch status, err := c.client.Status(ctx, clientURL(c.host)); {
	case err != nil || status.Leader == 0:
		return roleUnready
	case status.Leader == status.Header.MemberId:
		return roleLeader
	}
	return roleFollower
}

func (c etcdContender) lead(ctx context.Context, begin func()) error {
	session, err := concurrency.NewSession(c.client, concurrency.WithTTL(leaseSeconds))
	if err != nil {
		return err
	}
	election := concurrency.NewElection(session, lockName)
	if err := election.Campaign(ctx, hostName(c.host)); err != nil {
		return err
	}
	begin()
	select {
	case <-session.Done():
		return errors.New("the lease is lost")
	case <-ctx.Done():
		return election.Resign(context.Background()) // closing the session now would delay the successor by a write
	}
}
