//go:build unix

package shardedtest_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const (
	// memberVariable has the settings of a process that is a member.
	memberVariable = "SHARDEDTEST_MEMBER"
	clusterName    = "texts"
	processShards  = 8
)

var (
	processIDs  = []string{"n0", "n1", "n2"}
	processKeys = []string{"a", "b", "", "\xff\xfe", "a/b/../c/", "c", "d", "e", "f", "g", "h", "i"}
)

func TestMain(m *testing.M) {
	text := os.Getenv(memberVariable)
	if text == "" {
		os.Exit(m.Run())
	}
	var s settings
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		log.Fatal(err)
	}
	if err := s.serve(); err != nil {
		log.Fatal(err)
	}
}

// Each fault begins when the members say that they have recovered from the last one.
func TestRealProcessesAreLinearizable(t *testing.T) {
	testenv.Long(t)
	for name, s := range map[string]settings{
		"UDP, HTTP, memory":       {},
		"QUIC, typed calls, disk": {IsQUIC: true, IsTyped: true, IsDurable: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startProcesses(t, s)
			c.awaitOwners("n0", "n1", "n2")

			c.end("n0", syscall.SIGKILL)
			c.awaitOwners("n1", "n2")
			c.start("n0")
			c.awaitOwners("n0", "n1", "n2")

			c.signal("n1", syscall.SIGSTOP)
			c.awaitOwners("n0", "n2")
			c.signal("n1", syscall.SIGCONT)
			c.awaitOwners("n0", "n1", "n2")

			c.end("n2", syscall.SIGKILL)
			c.start("n2")
			c.awaitOwners("n0", "n1", "n2")

			if s.IsDurable {
				for _, id := range processIDs {
					c.end(id, syscall.SIGKILL)
				}
				for _, id := range processIDs {
					c.start(id)
				}
			} else {
				c.end("n1", syscall.SIGTERM)
				c.start("n1")
			}
			c.awaitOwners("n0", "n1", "n2")
			c.finish()
			for _, id := range processIDs {
				c.end(id, syscall.SIGKILL) // fails if it has ended by itself
			}
		})
	}
}

// settings configure a member.
type settings struct {
	ID, Folder                 string
	Seeds                      []string
	IsQUIC, IsTyped, IsDurable bool
}

// news is a line that a member prints.
type news struct {
	Gossip, HTTP string
	// Owners has the members of a new table, if it is settled. Epoch is that of the table.
	Owners []string
	Epoch  uint64
}

func (n news) print() { _ = json.NewEncoder(os.Stdout).Encode(n) } // the test has perhaps ended

// serve is the program of a member.
func (s settings) serve() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go func() { // the input ends with the test, also if that is killed
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	node, err := hearsay.Start(context.Background(), s.nodeConfig(listener.Addr()))
	if err != nil {
		return err
	}
	service, handler, err := s.startService(node)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: handler}
	go server.Serve(listener) // until Shutdown
	news{Gossip: node.LocalAddr().String(), HTTP: listener.Addr().String()}.print()
	go printTables(service.Shards())
	<-ctx.Done()
	ctx = context.Background()
	return errors.Join(node.Drain(ctx), server.Shutdown(ctx), node.Leave(ctx))
}

func printTables(shards *placement.Shards) {
	for table := range shards.Tables(context.Background()) {
		n := news{Epoch: table.Epoch()}
		if table.Settled() {
			for _, m := range table.Members() {
				n.Owners = append(n.Owners, m.ID)
			}
		}
		n.print()
	}
}

func (s settings) nodeConfig(web net.Addr) hearsay.Config {
	listen := netip.MustParseAddrPort("127.0.0.1:0")
	config := hearsay.Config{
		NodeID: s.ID, Cluster: clusterName, DataDir: filepath.Join(s.Folder, s.ID), Seeds: s.Seeds, Services: map[string]string{"http": web.String()},
		ProbeInterval: 500 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		Transport: udp.Config{Listen: listen, KeyFile: filepath.Join(s.Folder, "keys")},
	}
	if s.IsQUIC {
		file := filepath.Join(s.Folder, s.ID)
		config.Transport = quic.Config{Listen: listen, CertFile: file + ".pem", KeyFile: file + ".key", CAFile: filepath.Join(s.Folder, "ca.pem")}
	}
	return config
}

func (s settings) startService(node *hearsay.Node) (*sharded.Service, http.Handler, error) {
	if _, err := quorum.Start(node, quorum.Config{Expect: len(processIDs)}); err != nil {
		return nil, nil, err
	}
	data := &texts{files: map[string][]byte{}}
	store := sharded.Store(data)
	config := sharded.Config{Placement: placement.Config{Shards: processShards}}
	if s.IsDurable {
		store = durableTexts{data}
		if err := openJournal(filepath.Join(s.Folder, s.ID+".journal"), data); err != nil {
			return nil, nil, err
		}
	}
	service, err := sharded.Start(node, config, store)
	if err != nil {
		return nil, nil, err
	}
	if !s.IsTyped {
		return service, service.Routes(data.handler(service)), nil
	}
	call, err := data.handleCalls(service)
	return service, gateway(call), err
}

// gateway turns the requests of the test into typed calls.
func gateway(call shardedtest.Client) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		word, err := io.ReadAll(r.Body)
		if err != nil {
			return // the client has gone
		}
		kind := shardedtest.Kind(slices.Index(httpMethods, r.Method))
		switch value, err := call(r.Context(), shardedtest.Operation{Kind: kind, Key: keyOf(r), Word: string(word)}); {
		case err == nil:
			fmt.Fprint(w, value)
		case errors.Is(err, hearsay.ErrNotCalled):
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		default:
			http.Error(w, err.Error(), http.StatusGatewayTimeout)
		}
	}
}

// openJournal reads the files of a service from a journal of their changes, and adds all further changes to it.
func openJournal(name string, data *texts) error {
	type change struct{ Name, Content []byte }
	file, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	journal, err := io.ReadAll(file)
	for line := range bytes.Lines(journal) {
		if c := (change{}); json.Unmarshal(line, &c) == nil { // a kill can tear a line
			_ = data.set(string(c.Name), c.Content)
		}
	}
	data.written = func(name string, content []byte) {
		line, _ := json.Marshal(change{[]byte(name), content})
		if _, err := file.Write(append([]byte("\n"), line...)); err != nil {
			log.Fatal(err)
		}
	}
	return err
}

// processes is a cluster of processes under load.
type processes struct {
	t *testing.T
	settings
	history   shardedtest.History
	confirmed atomic.Int64
	stopLoad  func()

	mu      sync.Mutex
	members map[string]*child
}

// child is a member, with its latest addresses and table.
type child struct {
	*process.Process
	news
	ended chan struct{}
}

func startProcesses(t *testing.T, s settings) *processes {
	s.Folder = t.TempDir()
	c := &processes{t: t, settings: s, members: map[string]*child{}}
	c.writeSecrets()
	for _, id := range processIDs {
		c.start(id)
	}
	c.startLoad()
	return c
}

func (c *processes) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *processes) writeSecrets() {
	c.must(udp.WriteKeyFile(filepath.Join(c.Folder, "keys"), udp.NewKey()))
	authority, err := devca.New(clusterName, devca.Options{})
	c.must(err)
	c.must(authority.Write(c.Folder, false))
	for _, id := range processIDs {
		pair, err := authority.Issue(id, devca.Options{})
		c.must(err)
		c.must(pair.Write(c.Folder, false))
	}
}

// newsOf returns what a member has printed last, or nothing if it does not run.
func (c *processes) newsOf(id string) news {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.members[id]; p != nil {
		return p.news
	}
	return news{}
}

// start starts a member, whose seeds are those that run.
func (c *processes) start(id string) {
	s := c.settings
	s.ID = id
	for _, other := range processIDs {
		if address := c.newsOf(other).Gossip; address != "" {
			s.Seeds = append(s.Seeds, address)
		}
	}
	text, err := json.Marshal(s)
	c.must(err)
	p := &child{Process: process.StartPipedIn(c.t, id, process.Self(memberVariable+"="+string(text))), ended: make(chan struct{})}
	c.mu.Lock()
	c.members[id] = p
	c.mu.Unlock()
	go c.follow(p)
	testenv.Eventually(c.t, "the start of "+id, func() bool { return c.newsOf(id).Gossip != "" })
}

// follow reads the news of a process until its end.
func (c *processes) follow(p *child) {
	defer close(p.ended)
	for lines := bufio.NewScanner(p.Output); lines.Scan(); {
		var n news
		_ = json.Unmarshal(lines.Bytes(), &n) // a kill can tear a line
		c.mu.Lock()
		switch {
		case n.Gossip != "":
			p.Gossip, p.HTTP = n.Gossip, n.HTTP
		case n.Epoch != 0:
			p.Epoch, p.Owners = n.Epoch, n.Owners
		}
		c.mu.Unlock()
	}
	_ = p.Wait() // most are killed
}

// signal sends a signal to a member, and returns its process, or nil if it does not run.
func (c *processes) signal(id string, signal syscall.Signal) *child {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.members[id]
	if p != nil {
		c.t.Logf("%.3fs %s: %v", c.history.Now().Seconds(), id, signal)
		if err := p.Signal(signal); err != nil {
			c.t.Errorf("%s: %v", id, err)
		}
	}
	return p
}

// end ends a member with a signal.
func (c *processes) end(id string, signal syscall.Signal) {
	if p := c.signal(id, signal); p != nil {
		testenv.Receive(c.t, "the end of "+id, p.ended)
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.members, id)
	}
}

// awaitOwners waits until some members have shared one settled table, with only them, during 200 confirmed operations.
func (c *processes) awaitOwners(ids ...string) {
	c.t.Helper()
	var epoch uint64
	var goal int64
	testenv.Eventually(c.t, fmt.Sprint("the owners ", ids), func() bool {
		for _, id := range ids {
			if n := c.newsOf(id); n.Epoch != epoch || !slices.Equal(n.Owners, ids) {
				epoch, goal = n.Epoch, c.confirmed.Load()+200
				return false
			}
		}
		return c.confirmed.Load() >= goal
	})
}

// startLoad starts clients that do not wait for each other. A member that stands still holds up only its own ones.
func (c *processes) startLoad() {
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	c.stopLoad = func() { cancel(); clients.Wait() }
	c.t.Cleanup(c.stopLoad)
	kinds := []shardedtest.Kind{shardedtest.Read, shardedtest.Read, shardedtest.Read, shardedtest.Append, shardedtest.Append, shardedtest.Append, shardedtest.Put, shardedtest.Delete}
	for i := range 4 * len(processIDs) {
		random := rand.New(rand.NewPCG(testenv.Seed(0), uint64(i)))
		clients.Go(func() {
			for ctx.Err() == nil {
				key := processKeys[random.IntN(1+random.IntN(len(processKeys)))]
				_ = c.do(ctx, processIDs[i%len(processIDs)], kinds[random.IntN(len(kinds))], key) // the history has the error
				time.Sleep(time.Duration(random.IntN(60)) * time.Millisecond)
			}
		})
	}
}

// do sends an operation to a member. Each has its own connection, so that package http repeats none.
func (c *processes) do(ctx context.Context, id string, kind shardedtest.Kind, key string) error {
	address := c.newsOf(id).HTTP
	if address == "" {
		return errors.New("the member does not run")
	}
	return c.history.Do(id, kind, key, func(op shardedtest.Operation) (string, error) {
		request, err := http.NewRequestWithContext(ctx, httpMethods[kind], "http://"+address+targetOf(key), strings.NewReader(op.Word))
		if err != nil {
			return "", err
		}
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
			return "", errors.Join(err, hearsay.ErrNotCalled)
		} else if err != nil {
			return "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		switch {
		case response.StatusCode == http.StatusServiceUnavailable:
			return "", fmt.Errorf("%w: %s", hearsay.ErrNotCalled, body)
		case response.StatusCode != http.StatusOK || err != nil:
			return "", errors.Join(err, fmt.Errorf("%s: %s", response.Status, body))
		}
		c.confirmed.Add(1)
		return string(body), nil
	})
}

// finish reads all keys, and judges the history.
func (c *processes) finish() {
	c.stopLoad()
	for _, key := range processKeys {
		testenv.Eventually(c.t, fmt.Sprintf("a read of %q", key), func() bool { return c.do(testenv.Context(c.t), "n0", shardedtest.Read, key) == nil })
	}
	summary, err := c.history.Check()
	if c.t.Logf("%+v", summary); err != nil {
		c.t.Error(err)
	}
}
