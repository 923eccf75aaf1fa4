//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// This file runs three members of etcd. The clients use gRPC and talk to the leader, which saves etcd a hop.

func (c *cluster) startEtcd(ctx context.Context) error {
	addresses, err := c.startEtcdMembers()
	if err != nil {
		return err
	}
	leader, err := c.awaitEtcdLeader(ctx, addresses)
	if err != nil {
		return err
	}
	if err := c.fillEtcd(ctx, leader); err != nil {
		return err
	}
	c.client, err = c.startWorker(ctx, clientName, "OpenEtcd", leader)
	return err
}

// startEtcdMembers returns the addresses for clients.
func (c *cluster) startEtcdMembers() (addresses []string, err error) {
	var peers, initial []string
	for number := range replicas {
		name := memberName(number)
		address, addressErr := c.address(name)
		peer, peerErr := c.address(name + " peer")
		if err := errors.Join(addressErr, peerErr); err != nil {
			return nil, err
		}
		addresses = append(addresses, address)
		peers = append(peers, "http://"+peer)
		initial = append(initial, name+"=http://"+peer)
	}
	for number, address := range addresses {
		err := c.startServer(memberName(number), c.programs["etcd"], "--name", memberName(number), "--data-dir", "data",
			"--logger", "zap", "--log-level", "error", "--initial-cluster", strings.Join(initial, ","),
			"--quota-backend-bytes", "8000000000", "--max-txn-ops", fmt.Sprint(c.fillBatch()),
			"--listen-client-urls", "http://"+address, "--advertise-client-urls", "http://"+address,
			"--listen-peer-urls", peers[number], "--initial-advertise-peer-urls", peers[number])
		if err != nil {
			return nil, err
		}
	}
	return addresses, nil
}

func (c *cluster) awaitEtcdLeader(ctx context.Context, addresses []string) (leader string, err error) {
	err = c.await(ctx, func() (err error) {
		leader, err = findEtcdLeader(ctx, addresses)
		return err
	})
	return leader, err
}

func dialEtcd(address string) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
}

// findEtcdLeader fails unless all members answer.
func findEtcdLeader(ctx context.Context, addresses []string) (leader string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for _, address := range addresses {
		conn, err := dialEtcd(address)
		if err != nil {
			return "", err
		}
		status, err := etcdserverpb.NewMaintenanceClient(conn).Status(ctx, &etcdserverpb.StatusRequest{})
		if err := errors.Join(err, conn.Close()); err != nil {
			return "", err
		}
		if status.Leader == status.Header.MemberId {
			leader = address
		}
	}
	if leader == "" {
		return "", errors.New("etcd has no leader")
	}
	return leader, nil
}

func (d dataset) fillEtcd(ctx context.Context, address string) error {
	conn, err := dialEtcd(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	return d.fill(ctx, func(keys []string) error {
		var txn etcdserverpb.TxnRequest
		for _, key := range keys {
			put := &etcdserverpb.PutRequest{Key: []byte(key), Value: randomValue(d.bytes)}
			txn.Success = append(txn.Success, &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}})
		}
		_, err := etcdserverpb.NewKVClient(conn).Txn(ctx, &txn)
		return err
	})
}

// OpenEtcd makes the worker a client of etcd.
func (w *Worker) OpenEtcd(address string, _ *none) error {
	conn, err := dialEtcd(address)
	w.db = etcdClient{etcdserverpb.NewKVClient(conn), etcdserverpb.NewWatchClient(conn)}
	return err
}

// etcdClient is the database of etcd. Its reads are linearizable, like those of a map.
type etcdClient struct {
	etcdserverpb.KVClient
	etcdserverpb.WatchClient
}

func (c etcdClient) put(ctx context.Context, key string, value []byte) error {
	_, err := c.Put(ctx, &etcdserverpb.PutRequest{Key: []byte(key), Value: value})
	return err
}

func (c etcdClient) get(ctx context.Context, key string) (int, error) {
	response, err := c.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte(key)})
	if err != nil || len(response.Kvs) == 0 {
		return 0, err
	}
	return len(response.Kvs[0].Value), nil
}

// page needs the end, because etcd counts all keys of a range, whatever the limit.
func (c etcdClient) page(ctx context.Context, after, end string) (int, error) {
	response, err := c.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte(after), RangeEnd: []byte(end), Limit: manyKeys})
	return len(response.GetKvs()), err
}

func (c etcdClient) follow(ctx context.Context, changes chan<- error) error {
	stream, err := c.Watch(ctx)
	if err != nil {
		return err
	}
	create := &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: &etcdserverpb.WatchCreateRequest{Key: []byte(feedKey)}}
	if err := stream.Send(&etcdserverpb.WatchRequest{RequestUnion: create}); err != nil {
		return err
	}
	if _, err := stream.Recv(); err != nil {
		return err
	}
	go func() {
		for err := error(nil); err == nil; changes <- err {
			_, err = stream.Recv()
		}
	}()
	return nil
}
