//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file is the part of a worker that runs the HTTP service. All systems have the same handlers, and each has the library
// that its users would take.

// serviceStore is where a service keeps its values. It is safe for concurrent use.
type serviceStore interface {
	// put returns when the write is confirmed.
	put(ctx context.Context, key string, value []byte) error
	// get fails if the key has no value.
	get(ctx context.Context, key string) ([]byte, error)
}

func serviceHandler(store serviceStore) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /values/{key}", func(w http.ResponseWriter, r *http.Request) {
		value, err := store.get(r.Context(), r.PathValue("key"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(value) // the client notices a failure
	})
	mux.HandleFunc("PUT /values/{key}", func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		if err == nil {
			err = store.put(r.Context(), r.PathValue("key"), value)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return mux
}

// OpenApp runs the service on package app, with a command line. It returns when the map has started.
func (w *Worker) OpenApp(args []string, _ *none) error {
	started := make(chan none)
	start := func(a *app.App) (_ http.Handler, err error) {
		w.node = a.AnyNode.(*hearsay.Node)
		w.values, err = app.Map(a, sharded.Declare[wire.BytesValue]("values"))
		if err != nil {
			return nil, err
		}
		close(started)
		return serviceHandler(mapStore{w.values}), nil
	}
	go func() {
		log.Fatal("the service has ended: ", app.Run(context.Background(), app.Options{Args: args}, start))
	}()
	<-started
	return nil
}

type mapStore struct{ values *sharded.Map[wire.BytesValue] }

func (s mapStore) put(ctx context.Context, key string, value []byte) error {
	return s.values.Put(ctx, key, &wire.BytesValue{Value: value}, 0)
}

func (s mapStore) get(ctx context.Context, key string) ([]byte, error) {
	value, err := s.values.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	return value.Value, nil
}

// ServiceConfig describes a service whose store is another process.
type ServiceConfig struct {
	// Listen is the address of its HTTP server.
	Listen string
	// Store is the address of the store.
	Store string
}

// serve starts the HTTP server, which runs until the process ends.
func (c ServiceConfig) serve(store serviceStore) error {
	listener, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return err
	}
	go func() { log.Fatal("the service has ended: ", http.Serve(listener, serviceHandler(store))) }()
	return nil
}

// OpenEtcdService runs the service on etcd.
func (w *Worker) OpenEtcdService(config ServiceConfig, _ *none) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{config.Store}})
	if err != nil {
		return err
	}
	return config.serve(etcdStore{client})
}

type etcdStore struct{ client *clientv3.Client }

func (s etcdStore) put(ctx context.Context, key string, value []byte) error {
	_, err := s.client.Put(ctx, key, string(value))
	return err
}

func (s etcdStore) get(ctx context.Context, key string) ([]byte, error) {
	response, err := s.client.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	if len(response.Kvs) == 0 {
		return nil, fmt.Errorf("the key %s has no value", key)
	}
	return response.Kvs[0].Value, nil
}

// OpenRedisService runs the service on Redis. Waiting for replicas blocks a connection, so the pool has one for each request.
func (w *Worker) OpenRedisService(config ServiceConfig, _ *none) error {
	client := redis.NewClient(&redis.Options{Addr: config.Store, PoolSize: maxClients, ReadTimeout: time.Minute})
	return config.serve(redisStore{client})
}

type redisStore struct{ client *redis.Client }

// put waits until the primary and both replicas have synced the write.
func (s redisStore) put(ctx context.Context, key string, value []byte) error {
	const primaries, secondaries, limitMillis = 1, replicas - 1, 30_000
	both := s.client.Pipeline()
	both.Set(ctx, key, value, 0)
	wait := both.Do(ctx, "WAITAOF", primaries, secondaries, limitMillis)
	if _, err := both.Exec(ctx); err != nil {
		return err
	}
	synced, err := wait.Int64Slice()
	if err == nil && !slices.Equal(synced, []int64{primaries, secondaries}) {
		return fmt.Errorf("the reply to WAITAOF is %v: the primary or a replica has not synced the write", synced)
	}
	return err
}

func (s redisStore) get(ctx context.Context, key string) ([]byte, error) {
	return s.client.Get(ctx, key).Bytes()
}
