package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	chatv1 "github.com/hearsay-gossip/hearsay/examples/calls/gen/chat/v1"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/wire"
)

// shardsConfig must be equal on all members.
var shardsConfig = placement.Config{Shards: 64}

// server is one member of a chat. Each job has two methods: one calls other members, and one handles that call.
type server struct {
	node       hearsay.AnyNode
	shards     *placement.Shards
	configFile string

	mu     sync.Mutex        // each call has a goroutine of its own
	online []string          // the users that are connected to this member
	visits map[string]uint32 // of the users that this member owns
	config config
}

type config struct{ Greeting string }

// start makes a real or simulated node handle the calls of the chat. Call it right after the start of the node.
func start(node hearsay.AnyNode, configFile string) (*server, error) {
	shards, err := placement.Start(node, shardsConfig)
	if err != nil {
		return nil, err
	}
	s := &server{node: node, shards: shards, configFile: configFile, visits: map[string]uint32{}}
	return s, errors.Join(
		chatv1.ChatForget.Handle(node, s.handleForget),
		chatv1.ChatCountOnline.Handle(node, s.handleCountOnline),
		chatv1.ChatCountVisit.Handle(node, s.handleCountVisit),
		chatv1.ChatReload.Handle(node, s.handleReload),
	)
}

// connect stands for a user who connects to this member.
func (s *server) connect(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.online = append(s.online, user)
}

// forget closes a user's connections to all live members. The error names those that have not confirmed it.
func (s *server) forget(ctx context.Context, user string) error {
	_, err := chatv1.ChatForget.CallAll(ctx, s.node, &chatv1.User{Name: user})
	return err
}

func (s *server) handleForget(_ context.Context, user *chatv1.User) (*wire.Empty, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.online = slices.DeleteFunc(s.online, func(name string) bool { return name == user.Name })
	return nil, nil
}

// countOnline returns the number of connections in the cluster. With an error, it is that of the members that have
// answered.
func (s *server) countOnline(ctx context.Context) (total uint32, err error) {
	answers, err := chatv1.ChatCountOnline.CallAll(ctx, s.node, nil)
	for _, answer := range answers {
		if answer.Err == nil {
			total += answer.Response.Value
		}
	}
	return total, err
}

func (s *server) handleCountOnline(context.Context, *wire.Empty) (*chatv1.Count, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &chatv1.Count{Value: uint32(len(s.online))}, nil
}

// countVisit counts a visit at the member that owns the user, and returns the number so far. A new owner begins at 0:
// package placement/sharded is for data that must move with its key.
func (s *server) countVisit(ctx context.Context, user string) (uint32, error) {
	count, err := chatv1.ChatCountVisit.Call(ctx, s.node, s.shards.Owner([]byte(user)), &chatv1.User{Name: user})
	if err != nil {
		return 0, err // the owner may have counted it, unless the error matches hearsay.ErrNotCalled
	}
	return count.Value, nil
}

func (s *server) handleCountVisit(_ context.Context, user *chatv1.User) (*chatv1.Count, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.visits[user.Name]++
	return &chatv1.Count{Value: s.visits[user.Name]}, nil
}

// reload makes all live members read their configuration. Each has an answer, also if the error is not nil.
func (s *server) reload(ctx context.Context) ([]hearsay.Answer[*wire.Empty], error) {
	return chatv1.ChatReload.CallAll(ctx, s.node, nil)
}

func (s *server) handleReload(context.Context, *wire.Empty) (*wire.Empty, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	content, err := os.ReadFile(s.configFile)
	if err != nil {
		return nil, err
	}
	var next config
	if err := json.Unmarshal(content, &next); err != nil {
		return nil, fmt.Errorf("the old configuration stays: %w", err) // the caller gets this text
	}
	s.config = next
	return nil, nil
}
