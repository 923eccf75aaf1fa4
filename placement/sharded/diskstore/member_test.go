//go:build unix

package diskstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"log/slog"
	"net/netip"
	"net/rpc"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// memberVariable has the settings of a process that is a member.
const memberVariable = "DISKSTORE_TEST_MEMBER"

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

type settings struct {
	ID, Dir, Transport string
	Seeds              []string
	Members, Shards    int
	// HasFullSizeLogs is false if the logs are tiny, so that kills also hit checkpoints.
	HasFullSizeLogs bool
	// CommitDelay is added to each commit, as by a slow sync.
	CommitDelay time.Duration
}

// delayedStore has a slow disk.
type delayedStore struct {
	*Store
	delay time.Duration
}

func (s delayedStore) Commit(b sharded.Batch) error {
	time.Sleep(s.delay)
	return s.Store.Commit(b)
}

// pipes connects the test and a member.
type pipes struct {
	io.Reader
	io.WriteCloser
}

var appendWord = sharded.NewUpdate("append", func(item *sharded.Item[wire.StringValue], word *wire.StringValue) (*wire.Empty, error) {
	item.Value = cmp.Or(item.Value, &wire.StringValue{})
	item.Value.Value += word.Value
	return nil, nil
})

// serve runs a member with the default timing until its input ends.
func (s settings) serve() error {
	store, err := Open(filepath.Join(s.Dir, "texts"))
	if err != nil {
		return err
	}
	if !s.HasFullSizeLogs {
		engineOf(store).fullLogBytes = 4 << 10
	}
	node, err := hearsay.Start(context.Background(), hearsay.Config{
		NodeID: s.ID, Cluster: "texts", Seeds: s.Seeds, DataDir: s.Dir, Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		Transport: s.transport(),
	})
	if err != nil {
		return err
	}
	if _, err := quorum.Start(node, quorum.Config{Expect: s.Members}); err != nil {
		return err
	}
	config := sharded.Config{Placement: placement.Config{Shards: s.Shards}}
	texts, err := sharded.StartMap[wire.StringValue](node, config, delayedStore{store, s.CommitDelay}, appendWord)
	if err != nil {
		return err
	}
	if err := rpc.Register(&Member{node: node, texts: texts}); err != nil {
		return err
	}
	rpc.ServeConn(pipes{os.Stdin, os.Stdout})
	return nil
}

func (s settings) transport() transport.Opener {
	listen, shared := netip.MustParseAddrPort("127.0.0.1:0"), filepath.Dir(s.Dir)
	cert, key, ca := s.Dir+".pem", s.Dir+".key", filepath.Join(shared, "ca.pem")
	switch s.Transport {
	case "quic":
		return quic.Config{Listen: listen, CertFile: cert, KeyFile: key, CAFile: ca}
	case "tcp":
		return tcp.Config{Listen: listen, CertFile: cert, KeyFile: key, CAFile: ca}
	}
	return udp.Config{Listen: listen, KeyFile: filepath.Join(shared, "keys")}
}

// Member has the methods that the test calls in a process.
type Member struct {
	node  *hearsay.Node
	texts *sharded.Map[wire.StringValue]
}

// Status describes a member. Owners is the number of members in its table, or 0 while shards move.
type Status struct {
	Address string
	Owners  int
	IsReady bool
	// Findings has a line for each, with its kind and its problem.
	Findings string
}

func (m *Member) Status(_ struct{}, status *Status) error {
	status.IsReady = hearsay.Ready(m.node) == nil
	status.Address = m.node.LocalAddr().String()
	if table := m.texts.Shards().Table(); table.Settled() {
		status.Owners = len(table.Members())
	}
	findings, err := m.node.Findings()
	for _, f := range findings {
		status.Findings += f.Kind + ": " + f.Problem + "\n"
	}
	return err
}

func (m *Member) Drain(deadline time.Time, _ *struct{}) error {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	return m.node.Drain(ctx)
}

func (m *Member) Leave(deadline time.Time, _ *struct{}) error {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	return m.node.Leave(ctx)
}

// Question names the stopped members whose volumes are to go.
type Question struct {
	Members  []string
	Deadline time.Time
}

func (m *Member) WaitSafeToDiscard(q Question, _ *struct{}) error {
	ctx, cancel := context.WithDeadline(context.Background(), q.Deadline)
	defer cancel()
	return hearsay.WaitSafeToDiscard(ctx, m.node, q.Members)
}

// Result is that of an operation. Refusal is the error of one that has had no effect.
type Result struct{ Value, Refusal string }

func (m *Member) Do(op shardedtest.Operation, result *Result) (err error) {
	ctx, word := context.Background(), &wire.StringValue{Value: op.Word}
	switch op.Kind {
	case shardedtest.Read:
		var text *wire.StringValue
		if text, err = m.texts.Get(ctx, op.Key); err == nil {
			result.Value = text.Value
		}
	case shardedtest.Append:
		_, err = appendWord.Call(ctx, m.texts, op.Key, word)
	case shardedtest.Put:
		err = m.texts.Put(ctx, op.Key, word, 0)
	case shardedtest.Delete:
		err = m.texts.Delete(ctx, op.Key)
	}
	switch {
	case errors.Is(err, hearsay.ErrNotCalled):
		result.Refusal = err.Error()
	case !errors.Is(err, sharded.ErrNotFound):
		return err
	}
	return nil
}
