package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// etcdServer is a process of etcd on loopback, with its data in a temporary folder.
type etcdServer struct {
	address, version string
	// stop ends the process, and removes its data.
	stop func()
}

// startEtcd returns a server that answers. The error is exec.ErrNotFound if PATH has no etcd.
func startEtcd(ctx context.Context) (etcdServer, error) {
	var addresses [2]string
	for i := range addresses {
		port, err := process.ReservePortUntilExit()
		if err != nil {
			return etcdServer{}, err
		}
		addresses[i] = loopback + ":" + port
	}
	data, err := os.MkdirTemp("", "etcd")
	if err != nil {
		return etcdServer{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	clients, peers := "http://"+addresses[0], "http://"+addresses[1]
	cmd := exec.CommandContext(ctx, "etcd", "--data-dir", data, "--listen-client-urls", clients, "--advertise-client-urls", clients,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
	cmd.Env = []string{} // etcd reads settings from its environment
	etcd, err := process.Start(cmd)
	if err != nil {
		cancel()
		return etcdServer{}, errors.Join(err, os.RemoveAll(data))
	}
	go func() { _ = etcd.Wait(); cancel() }()
	server := etcdServer{address: addresses[0], stop: func() { etcd.Kill(); _ = os.RemoveAll(data) }}
	if server.version, err = awaitVersion(ctx, clients); err != nil {
		server.stop()
		return etcdServer{}, fmt.Errorf("etcd does not answer: %w\n%s", err, etcd.Log())
	}
	return server, nil
}

// awaitVersion asks a server for its version until it answers, which it does when it has elected itself.
func awaitVersion(ctx context.Context, url string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/version", nil)
	if err != nil {
		return "", err
	}
	for ; ; time.Sleep(50 * time.Millisecond) {
		response, err := http.DefaultClient.Do(request)
		if err == nil {
			var version struct{ EtcdServer string }
			err := json.NewDecoder(response.Body).Decode(&version)
			return version.EtcdServer, errors.Join(err, response.Body.Close())
		}
		if ctx.Err() != nil {
			return "", err
		}
	}
}
