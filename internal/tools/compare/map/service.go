//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// This file compares what a user of package app chooses between: three instances of one HTTP service, which either have the map
// within them, or are clients of etcd or Redis. All stores are on disk. The cost is that of the services and their store, without
// the HTTP clients. service_server.go has the service, and service_client.go the clients.

// fillClients is the number of clients that put all keys through the services.
const fillClients = 192

func compareServices(ctx context.Context, args []string, out io.Writer) error {
	var r comparison
	data := dataset{isDurable: true, bytes: smallBytes}
	flags := flag.NewFlagSet("service", flag.ExitOnError)
	choose(flags, &r.requests, "requests", "put", "get")
	flags.IntVar(&data.keys, "keys", 10_000, "the number of keys")
	if err := r.parseWithLoad(flags, args); err != nil {
		return err
	}
	if data.keys < 1 {
		return fmt.Errorf("-keys is %d: give a positive number, such as 10000", data.keys)
	}
	versions, err := r.findPrograms(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%d keys, %d clients\n%s%s%s\n\n", data.keys, r.clients, benchreport.MeasuredWith, versions, environment("go-redis"))
	fmt.Fprint(out, benchreport.HeaderWithText([]int{0, 1},
		"Service on", "Request", "Per second", "CPU, µs", "p50, ms", "p99, ms", "One client: p50, ms"))
	for _, name := range r.systems {
		err := withCluster(r.options, data, func(c *cluster) error { return r.measureService(ctx, c, name, out) })
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (r *comparison) measureService(ctx context.Context, c *cluster, system string, out io.Writer) error {
	if system != "hearsay" {
		c.profiles = ""
	}
	if err := c.startBehindHTTP(ctx, system); err != nil {
		return err
	}
	for _, request := range r.requests {
		all, err := r.measureRequest(ctx, c, request)
		if err != nil {
			return err
		}
		load := Load{Clients: 1, Keys: c.keys, Bytes: c.bytes, Request: Request(request), Duration: r.each}
		one, err := r.measureLoad(ctx, c, "one-client-"+request, load)
		if err != nil {
			return err
		}
		fmt.Fprint(out, benchreport.Row(system, request, benchreport.SpreadOf(all, round.rate),
			benchreport.SpreadOf(all, round.cpuMicros), benchreport.SpreadOf(all, round.p50Millis),
			benchreport.SpreadOf(all, round.p99Millis), benchreport.SpreadOf(one, round.p50Millis)))
	}
	return nil
}

func serviceName(number int) string { return fmt.Sprint("service", number) }

// startBehindHTTP starts the services of a system and their clients, and stores the dataset.
func (c *cluster) startBehindHTTP(ctx context.Context, system string) (err error) {
	addresses := make([]string, replicas)
	for number := range addresses {
		addresses[number], err = c.address(serviceName(number))
		if err != nil {
			return err
		}
	}
	if err := systems[system].startServices(c, ctx, addresses); err != nil {
		return err
	}
	c.client, err = c.startWorker(ctx, clientName, "OpenHTTP", addresses)
	if err != nil {
		return err
	}
	c.unmeasured = c.client.Process
	return c.client.call(ctx, "Run", Load{Clients: fillClients, Keys: c.keys, Bytes: c.bytes}, nil)
}

func (c *cluster) startHearsayServices(ctx context.Context, addresses []string) error {
	for number, address := range addresses {
		name := memberName(number)
		listen, listenErr := c.address(name)
		seed, seedErr := c.address(memberName(0))
		if err := errors.Join(listenErr, seedErr); err != nil {
			return err
		}
		args := []string{
			"-id", name, "-listen", listen, "-join", seed, "-expect", fmt.Sprint(replicas), "-data-dir", "data", "-http", address,
			"-admin", "unix://" + filepath.Join(c.dir, name, "admin.sock"),
			"transport=" + c.transport, c.transport + ".insecure=true", "agent.log_level=warn",
		}
		if _, err := c.startWorker(ctx, name, "OpenApp", args); err != nil {
			return err
		}
	}
	return c.awaitSettled(ctx, 0)
}

// startEtcdServices gives each service a member of its own, as on three hosts that each run both.
func (c *cluster) startEtcdServices(ctx context.Context, addresses []string) error {
	members, err := c.startEtcdMembers()
	if err != nil {
		return err
	}
	if _, err := c.awaitEtcdLeader(ctx, members); err != nil {
		return err
	}
	for number, address := range addresses {
		config := ServiceConfig{Listen: address, Store: members[number]}
		if _, err := c.startWorker(ctx, serviceName(number), "OpenEtcdService", config); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) startRedisServices(ctx context.Context, addresses []string) error {
	primary, err := c.startRedisServers(ctx)
	if err != nil {
		return err
	}
	for number, address := range addresses {
		config := ServiceConfig{Listen: address, Store: primary}
		if _, err := c.startWorker(ctx, serviceName(number), "OpenRedisService", config); err != nil {
			return err
		}
	}
	return nil
}
