package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// redisPair is a primary and its replica, without encryption.
type redisPair struct {
	// options are for both servers. Without any, they have no files.
	options   []string
	processes []*process.Process
	// servers has a connection to each process, and clients one to the primary for each client.
	servers, clients []*redisConn
	version          string
}

// start starts both servers in a folder, and waits until the replica follows.
func (p *redisPair) start(ctx context.Context, folder string) error {
	port, err := p.startServer(ctx, folder)
	if err != nil {
		return err
	}
	if _, err := p.startServer(ctx, folder, "--replicaof", "127.0.0.1", port); err != nil {
		return err
	}
	for range slices.Max(clientCounts) {
		c, err := dialRedis(port)
		if err != nil {
			return err
		}
		p.clients = append(p.clients, c)
	}
	if err := await(ctx, func() bool { return p.set(ctx, 0, "first", nil) == nil }); err != nil {
		return fmt.Errorf("the replica of Redis does not follow: %w", err)
	}
	info, err := p.servers[0].info("server")
	p.version = info["redis_version"]
	return err
}

func (p *redisPair) startServer(ctx context.Context, folder string, more ...string) (port string, err error) {
	port, err = process.ReservePortUntilExit()
	if err != nil {
		return "", err
	}
	own, err := os.MkdirTemp(folder, "redis")
	if err != nil {
		return "", err
	}
	server, err := process.Start(exec.Command("redis-server", slices.Concat([]string{"--bind", "127.0.0.1", "--port", port, "--dir", own, "--save", "", "--repl-diskless-sync-delay", "0"}, p.options, more)...))
	if err != nil {
		return "", fmt.Errorf("%w: install it, on Debian with apt-get install redis-server", err)
	}
	p.processes = append(p.processes, server)
	var c *redisConn
	if await(ctx, func() bool { c, err = dialRedis(port); return err == nil }) != nil {
		return "", fmt.Errorf("redis-server has not started: %w", err)
	}
	p.servers = append(p.servers, c)
	return port, nil
}

func (p *redisPair) close() {
	for _, c := range slices.Concat(p.servers, p.clients) {
		_ = c.Close()
	}
	for _, server := range p.processes {
		server.Kill()
	}
}

func (p *redisPair) row(keys []string) row {
	return row{name: "redis", label: "Redis: SET and WAIT 1, with one replica", change: p.set, otherCPU: p.cpu, keys: keys}
}

// set sends SET and WAIT in one packet, which is the cheapest way.
func (p *redisPair) set(_ context.Context, client int, key string, value []byte) error {
	c := p.clients[client]
	c.add("SET", key, string(value))
	c.add("WAIT", "1", "10000")
	_, setErr := c.reply()
	replicas, waitErr := c.reply()
	if err := errors.Join(setErr, waitErr); err != nil || replicas == "1" {
		return err
	}
	return fmt.Errorf("%s replicas have the change", replicas)
}

// durableRows returns the rows of servers that sync each change. Only WAITAOF promises that the replica has done so.
func (p *redisPair) durableRows(ctx context.Context, keys []string) []row {
	weaker := p.row(keys)
	weaker.label = "Redis: SET and WAIT 1, not waiting for the replica's sync"
	if err := p.setSynced(ctx, 0, "first", nil); err != nil {
		fmt.Fprintf(os.Stderr, "no row for WAITAOF (%v): put redis-server 7.2 or later first in PATH\n", err)
		return []row{weaker}
	}
	return []row{{name: "redis-synced", label: "Redis: SET and WAITAOF 1 1", change: p.setSynced, otherCPU: p.cpu, keys: keys}, weaker}
}

// setSynced is set with WAITAOF.
func (p *redisPair) setSynced(_ context.Context, client int, key string, value []byte) error {
	c := p.clients[client]
	c.add("SET", key, string(value))
	c.add("WAITAOF", "1", "1", "10000")
	for _, want := range []string{"OK", "2", "1", "1"} { // an array of two: the primaries and the replicas that have synced
		if got, err := c.reply(); err != nil {
			return err
		} else if got != want {
			return fmt.Errorf("the change is not synced: the reply has %s instead of %s", got, want)
		}
	}
	return nil
}

// cpu returns the CPU time of both servers.
func (p *redisPair) cpu() (sum time.Duration, err error) {
	for _, c := range p.servers {
		info, err := c.info("cpu")
		if err != nil {
			return 0, err
		}
		for _, name := range []string{"used_cpu_sys", "used_cpu_user"} {
			used, err := time.ParseDuration(info[name] + "s")
			if err != nil {
				return 0, fmt.Errorf("%s: %w", name, err)
			}
			sum += used
		}
	}
	return sum, nil
}

// redisConn speaks as much of the protocol RESP as the comparison needs.
type redisConn struct {
	net.Conn
	replies *bufio.Reader
	unsent  []byte
}

func dialRedis(port string) (*redisConn, error) {
	conn, err := net.Dial("tcp", "127.0.0.1:"+port)
	if err != nil {
		return nil, err
	}
	return &redisConn{Conn: conn, replies: bufio.NewReader(conn)}, nil
}

// add adds a command to those that the next call of reply sends.
func (c *redisConn) add(words ...string) {
	c.unsent = fmt.Appendf(c.unsent, "*%d\r\n", len(words))
	for _, word := range words {
		c.unsent = fmt.Appendf(c.unsent, "$%d\r\n%s\r\n", len(word), word)
	}
}

// reply returns the next reply, which is a string, a number or the length of an array.
func (c *redisConn) reply() (string, error) {
	if len(c.unsent) > 0 {
		if _, err := c.Write(c.unsent); err != nil {
			return "", err
		}
		c.unsent = c.unsent[:0]
	}
	line, err := c.replies.ReadString('\n')
	if err != nil {
		return "", err
	}
	text := strings.TrimSpace(line[1:])
	if line[0] == '+' || line[0] == ':' || line[0] == '*' {
		return text, nil
	}
	size, err := strconv.Atoi(text)
	if line[0] != '$' || err != nil || size < 0 {
		return "", fmt.Errorf("the reply of Redis is %q", line)
	}
	bulk := make([]byte, size+len("\r\n"))
	_, err = io.ReadFull(c.replies, bulk)
	return string(bulk[:size]), err
}

// info returns the values of a section of INFO.
func (c *redisConn) info(section string) (map[string]string, error) {
	c.add("INFO", section)
	text, err := c.reply()
	values := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		values[name] = value
	}
	return values, err
}
