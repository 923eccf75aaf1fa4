//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
)

// This file runs a primary of Redis with two replicas, and speaks as much of its protocol, RESP, as the comparison needs.

func findRedis(context.Context) (string, error) {
	program, err := exec.LookPath("redis-server")
	if err != nil {
		return "", fmt.Errorf("%w: install redis-server, for example from conda-forge, or use -systems=hearsay,etcd", err)
	}
	return program, nil
}

func (c *cluster) startRedis(ctx context.Context) error {
	primary, err := c.startRedisServers(ctx)
	if err != nil {
		return err
	}
	conn, err := RedisConfig{Primary: primary}.dial() // without WAITAOF, which can take a second for a lone client
	if err != nil {
		return err
	}
	defer conn.Close()
	err = c.fill(ctx, func(keys []string) error { return conn.set(randomValue(c.bytes), keys...) })
	if err != nil {
		return err
	}
	c.client, err = c.startWorker(ctx, clientName, "OpenRedis", RedisConfig{primary, c.isDurable})
	return err
}

// startRedisServers returns the address of the primary, when that accepts connections.
func (c *cluster) startRedisServers(ctx context.Context) (primary string, err error) {
	for number := range replicas {
		if err := c.startRedisServer(number); err != nil {
			return "", err
		}
	}
	primary, err = c.address(memberName(0))
	if err != nil {
		return "", err
	}
	return primary, c.await(ctx, func() error {
		conn, err := net.Dial("tcp", primary)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (c *cluster) startRedisServer(number int) error {
	name := memberName(number)
	if _, err := c.address(name); err != nil {
		return err
	}
	args := []string{"--bind", "127.0.0.1", "--port", c.ports[name], "--save", "", "--repl-diskless-sync-delay", "0",
		"--loglevel", "warning"}
	if c.isDurable {
		// A rewrite of the log would run in a further process, whose CPU time the comparison does not see.
		args = append(args, "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0")
	}
	if number > 0 {
		args = append(args, "--replicaof", "127.0.0.1", c.ports[memberName(0)])
	}
	return c.startServer(name, c.programs["redis"], args...)
}

// RedisConfig describes a client of Redis.
type RedisConfig struct {
	// Primary is the address of the primary.
	Primary string
	// IsDurable is true if a write waits until all servers have synced it.
	IsDurable bool
}

// OpenRedis makes the worker a client of Redis.
func (w *Worker) OpenRedis(config RedisConfig, _ *none) error {
	w.db = redisClient{newPool(config.dial)}
	return nil
}

// redisClient is the database of Redis. Each running request has a connection, because waiting for replicas blocks it.
type redisClient struct{ pool[*redisConn] }

func (c redisClient) put(_ context.Context, key string, value []byte) error {
	return c.withConn(func(conn *redisConn) error { return conn.set(value, key) })
}

func (c redisClient) get(_ context.Context, key string) (size int, err error) {
	err = c.withConn(func(conn *redisConn) error {
		size, err = conn.get(key)
		return err
	})
	return size, err
}

// redisConn is a connection to the primary.
type redisConn struct {
	net.Conn
	RedisConfig
	// replies reads from it.
	replies *bufio.Reader
	// request is the buffer of the last write.
	request []byte
}

func (c RedisConfig) dial() (*redisConn, error) {
	conn, err := net.Dial("tcp", c.Primary)
	if err != nil {
		return nil, err
	}
	return &redisConn{Conn: conn, RedisConfig: c, replies: bufio.NewReader(conn)}, nil
}

// set gives keys a value, and waits for both replicas. It sends both commands at once, which is the cheapest way.
func (c *redisConn) set(value []byte, keys ...string) error {
	wait, replies := "WAIT 2 30000\r\n", []string{"+OK\r\n", ":2\r\n"}
	if c.IsDurable {
		wait, replies = "WAITAOF 1 2 30000\r\n", []string{"+OK\r\n", "*2\r\n", ":1\r\n", ":2\r\n"}
	}
	c.request = fmt.Appendf(c.request[:0], "*%d\r\n$4\r\nMSET\r\n", 1+2*len(keys))
	for _, key := range keys {
		c.request = fmt.Appendf(c.request, "$%d\r\n%s\r\n$%d\r\n", len(key), key, len(value))
		c.request = append(append(c.request, value...), "\r\n"...)
	}
	c.request = append(c.request, wait...)
	if _, err := c.Write(c.request); err != nil {
		return err
	}
	for _, want := range replies {
		got, err := c.replies.ReadString('\n')
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("the reply to a write has %q instead of %q: it needs two replicas, and Redis 7.2 or later", got, want)
		}
	}
	return nil
}

func (c *redisConn) get(key string) (int, error) {
	if _, err := fmt.Fprintf(c, "*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", len(key), key); err != nil {
		return 0, err
	}
	line, err := c.replies.ReadString('\n')
	if err != nil {
		return 0, err
	}
	size, err := strconv.Atoi(strings.Trim(line, "$\r\n"))
	if err != nil || size < 0 {
		return 0, fmt.Errorf("the reply to GET is %q", line)
	}
	_, err = c.replies.Discard(size + len("\r\n"))
	return size, err
}
