package sharded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Path is the path of the requests with which members exchange data. It continues with the name of the
// placement, if there is one.
const Path = "/hearsay/sharded/"

// receiveTimeout limits the time for which a push waits until the shard is free.
const receiveTimeout = 2 * time.Second

// errTwoHolders answers a member that wrongly believes that it holds a shard.
var errTwoHolders = errors.New("sharded: another member holds the shard")

// errUnreadable: the other member cannot decode a push.
var errUnreadable = errors.New("400")

// send sends a push to another member.
func (s *Service) send(ctx context.Context, to string, m *shardedv1.ShardPush) (*shardedv1.ShardReply, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.path(), bytes.NewReader(m.AppendTo(nil)))
	if err != nil {
		return nil, err
	}
	a, err := s.call(ctx, to, r)
	if err != nil {
		return nil, err
	}
	switch a.status {
	case http.StatusOK:
	case http.StatusBadRequest:
		return nil, fmt.Errorf("%w: %s", errUnreadable, bytes.TrimSpace(a.body))
	case http.StatusNotFound:
		return nil, fmt.Errorf("its HTTP server does not know %s: register the service there, at sharded.Path", s.path())
	default:
		return nil, fmt.Errorf("%d: %s", a.status, bytes.TrimSpace(a.body))
	}
	reply := &shardedv1.ShardReply{}
	return reply, reply.Unmarshal(a.body)
}

func (s *Service) path() string { return Path + url.PathEscape(s.config.Placement.Name) }

// ServeHTTP receives the data that other members send. Programs register it at Path.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxPushBytes))
	if err != nil {
		refuse(w, err)
		return
	}
	m := &shardedv1.ShardPush{}
	if err := m.UnmarshalLimits(body, wire.Limits{Items: pushEntries}); err != nil || m.Shard >= uint32(len(s.all)) || m.Sender == "" {
		http.Error(w, "this path is for the other members of the cluster", http.StatusBadRequest)
		return
	}
	ctx, cancel := s.node.WithTimeout(r.Context(), receiveTimeout)
	defer cancel()
	reply, err := s.receive(ctx, m)
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	_, _ = w.Write(reply.AppendTo(nil))
}
