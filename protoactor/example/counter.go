package main

import (
	"encoding/json"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const counterKind = "counter"

// counter is a virtual actor. The first request for a name activates it, on the member that owns the name. Its count
// is only in memory: load your state at ClusterInit, and store it with each change.
type counter struct {
	Name   string    `json:"name"`
	Count  int64     `json:"count"`
	Member string    `json:"member"`
	Since  time.Time `json:"since"` // the activation
}

// Receive adds a number, and answers with the counter as JSON. Messages between members must be protobuf messages.
func (c *counter) Receive(ctx actor.Context) {
	switch message := ctx.Message().(type) {
	case *cluster.ClusterInit:
		c.Name, c.Since = message.Identity.Identity, time.Now()
		slog.Info("counter activated", "name", c.Name)
	case *wrapperspb.Int64Value:
		c.Count += message.Value
		text, _ := json.Marshal(c) // these fields cannot fail
		ctx.Respond(wrapperspb.String(string(text)))
	case *actor.Stopped:
		slog.Info("counter stopped", "name", c.Name)
	}
}
