package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestStatusDescribesNode(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b")
		client := clientOf(t, nodes[0])
		s, err := client.Status(testenv.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		if s.Node.ID != "a" || s.Node.Cluster != "test" || s.Node.Generation != nodes[0].Generation() || !s.Node.Joined ||
			s.Node.Addresses["udp"] != nodes[0].LocalAddr() || s.Agreement == nil || !s.View.Equal(nodes[0].View()) {
			t.Errorf("%+v", s)
		}
		strict := json.NewDecoder(bytes.NewReader(s.Text))
		strict.DisallowUnknownFields()
		if err := strict.Decode(new(Status)); err != nil {
			t.Errorf("Status does not have all fields of the document: %v", err)
		}
		view, err := client.Members(testenv.Context(t))
		if err != nil || !view.Equal(nodes[0].View()) {
			t.Errorf("%v, %v", view, err)
		}
		text, err := client.Metrics(testenv.Context(t))
		if err != nil || !strings.Contains(string(text), "hearsay_members{") {
			t.Errorf("%s, %v", text, err)
		}
	})
}

func TestHealthIsSeenByAllMembers(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b")
		client := clientOf(t, nodes[0])
		for _, health := range []hearsay.Health{hearsay.HealthUnhealthy, hearsay.HealthUnreported} {
			if err := client.SetHealth(testenv.Context(t), health); err != nil {
				t.Fatal(err)
			}
			seen, err := client.WaitConverged(testenv.Context(t))
			if err != nil || seen.Members != 2 || seen.Hash != nodes[0].View().Hash {
				t.Fatal(seen, err)
			}
			await(t, nodes[1], func(e hearsay.TopologyUpdated) bool { m, _ := e.View.Get("a"); return m.Health == health })
		}
	})
}

func TestOwnMetadataHasTheLatestHealth(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		client := clientOf(t, cluster(t, "a", "b")[0])
		for _, health := range []hearsay.Health{hearsay.HealthUnhealthy, hearsay.HealthUnreported, hearsay.HealthDegraded} {
			must(t, client.SetHealth(testenv.Context(t), health))
			if own, err := client.MetadataOf(testenv.Context(t), "a"); err != nil || own.Health != health {
				t.Errorf("after %v, the health is %v: %v", health, own.Health, err)
			}
		}
	})
}

func TestMetadataChangeIsAtomic(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a", Roles: []string{"db"}, Labels: map[string]string{"shard": "7", "rack": "1"},
			AppVersion: "1", StateBudget: 4 << 10})
		client := clientOf(t, node)
		version, shard := "2", "8"
		change := MetadataChange{Version: &version, Labels: map[string]*string{"shard": &shard, "rack": nil, "disk": &shard, "none": nil}}
		if err := client.SetMetadata(testenv.Context(t), change); err != nil {
			t.Fatal(err)
		}
		metadata, err := client.MetadataOf(testenv.Context(t), "a")
		if err != nil || metadata.Version != "2" || !slices.Equal(metadata.Roles, []string{"db"}) ||
			!maps.Equal(metadata.Labels, map[string]string{"shard": "8", "disk": "8"}) {
			t.Errorf("%+v, %v", metadata, err)
		}
		if err := client.SetMetadata(testenv.Context(t), MetadataChange{Roles: []string{}}); err != nil {
			t.Fatal(err)
		}
		huge := strings.Repeat("x", 8<<10)
		err = client.SetMetadata(testenv.Context(t), MetadataChange{Roles: []string{"web"}, Labels: map[string]*string{"huge": &huge}})
		if refused, ok := errors.AsType[*Error](err); !ok || refused.Code != CodeRefused {
			t.Errorf("over the budget: %v", err)
		}
		all, err := client.Metadata(testenv.Context(t))
		if err != nil || len(all) != 1 || len(all[0].Roles) != 0 || all[0].Version != "2" {
			t.Errorf("%+v, %v", all, err)
		}
		if _, err := client.MetadataOf(testenv.Context(t), "x"); !isCode(err, CodeUnknownMember) {
			t.Errorf("unknown member: %v", err)
		}
		held, err := client.StateOf(testenv.Context(t), "a")
		var read hearsay.Metadata
		if err != nil || len(held) != 1 || read.Unmarshal(held[0].Message) != nil || !read.Equal(node.Metadata().Own()) {
			t.Errorf("the state is %+v, %v", held, err)
		}
	})
}

func isCode(err error, code Code) bool {
	failure, ok := errors.AsType[*Error](err)
	return ok && failure.Code == code
}

func TestDeadMemberIsForgotten(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b", "c")
		var log bytes.Buffer
		client := served(t, Handler(nodes[0], Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}))
		if err := client.Forget(testenv.Context(t), "c"); !errors.Is(err, hearsay.ErrNotDead) {
			t.Errorf("live member: %v", err)
		}
		if err := nodes[2].Close(); err != nil {
			t.Fatal(err)
		}
		await(t, nodes[0], func(e hearsay.TopologyUpdated) bool { m, _ := e.View.Get("c"); return m.Status == hearsay.StatusDead })
		if err := client.Forget(testenv.Context(t), "c"); err != nil {
			t.Fatal(err)
		}
		await(t, nodes[1], func(e hearsay.TopologyUpdated) bool {
			m, _ := e.View.Get("c")
			return m.Status == hearsay.StatusRemoved
		})
		client.Close()
		for _, want := range []string{`level=WARN msg="admin request failed" node=a change=forget request="{\"id\":\"c\"}"`,
			`level=INFO msg="admin request completed" node=a change=forget`} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("no %s in the log:\n%s", want, &log)
			}
		}
	})
}

func TestQuarantineAndRelease(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b")
		client := clientOf(t, nodes[0])
		target := hearsay.QuarantineTarget{ID: "b"}
		if err := client.Quarantine(testenv.Context(t), target, time.Hour); err != nil {
			t.Fatal(err)
		}
		for e, err := range client.Events(testenv.Context(t)) {
			if err != nil {
				t.Fatal(err)
			}
			if update, ok := e.Event.(hearsay.TopologyUpdated); ok && slices.Equal(update.Quarantined, []string{"b"}) && update.View.Len() == 1 {
				break
			}
		}
		if view, err := client.Members(testenv.Context(t)); err != nil || len(view.Quarantines) != 1 || view.Quarantines[0].QuarantineTarget != target {
			t.Errorf("quarantines %+v, %v", view.Quarantines, err)
		}
		if err := client.Quarantine(testenv.Context(t), hearsay.QuarantineTarget{ID: "a"}, time.Hour); !errors.Is(err, hearsay.ErrInvalidQuarantine) {
			t.Errorf("the node itself: %v", err)
		}
		if err := client.Release(testenv.Context(t), target); err != nil {
			t.Fatal(err)
		}
		await(t, nodes[0], func(e hearsay.TopologyUpdated) bool { return e.View.Len() == 2 })
		if err := client.Release(testenv.Context(t), target); !errors.Is(err, hearsay.ErrNotQuarantined) {
			t.Errorf("again: %v", err)
		}
	})
}

func TestJoinMergesClusters(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes, other := cluster(t, "a", "b"), start(t, hearsay.Config{NodeID: "c"})
		client := clientOf(t, nodes[0])
		if err := client.Join(testenv.Context(t), other.LocalAddr().String()); err != nil || nodes[0].View().Len() != 3 {
			t.Errorf("%v, %v", err, nodes[0].View())
		}
		if err := client.Join(testenv.Context(t)); !isCode(err, CodeRefused) {
			t.Errorf("without an address: %v", err)
		}
	})
}

func TestApplicationDoesNotUndoADrain(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a", Services: map[string]string{"web": "80"}})
		client, ctx := clientOf(t, node), testenv.Context(t)
		for _, health := range []hearsay.Health{hearsay.HealthUnhealthy, hearsay.HealthUnreported} {
			err := errors.Join(client.SetHealth(ctx, health), client.SetServiceHealth(ctx, "web", health),
				node.SetHealth(hearsay.HealthHealthy), node.SetServiceHealth("web", hearsay.HealthHealthy))
			time.Sleep(time.Second)
			m, _ := node.View().Get("a")
			if want := max(health, hearsay.HealthHealthy); err != nil || m.Health != want || m.ServiceHealth["web"] != want {
				t.Errorf("after %v: %+v, %v", health, m, err)
			}
		}
		if err := errors.Join(client.SetHealth(ctx, hearsay.HealthUnhealthy), node.SetHealth(hearsay.HealthDegraded)); err != nil {
			t.Fatal(err)
		}
		for _, want := range []hearsay.Health{hearsay.HealthDegraded, hearsay.HealthHealthy} { // ends the drain, then overrides
			if err := client.SetHealth(ctx, hearsay.HealthHealthy); err != nil || hearsay.Health(node.Metadata().Own().Health) != want {
				t.Errorf("the health is %v, want %v: %v", node.Metadata().Own().Health, want, err)
			}
		}
	})
}

func TestObserverCannotReportHealth(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		observer := start(t, hearsay.Config{NodeID: "o", Observer: true, Seeds: []string{node.LocalAddr().String()}})
		client := clientOf(t, observer)
		if err := client.SetHealth(testenv.Context(t), hearsay.HealthHealthy); !errors.Is(err, hearsay.ErrObserver) {
			t.Errorf("%v", err)
		}
	})
}

func TestLeaveRespondsAfterNodeHasLeft(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b")
		client := clientOf(t, nodes[1])
		if err := client.Leave(testenv.Context(t), 0); err != nil {
			t.Fatal(err)
		}
		if err := nodes[1].Err(); !errors.Is(err, hearsay.ErrLeft) {
			t.Errorf("the node has ended with %v", err)
		}
		await(t, nodes[0], func(e hearsay.TopologyUpdated) bool {
			m, _ := e.View.Get("b")
			return m.Status == hearsay.StatusRemoved
		})
		for name, err := range map[string]error{
			"leave":    client.Leave(testenv.Context(t), time.Second),
			"forget":   client.Forget(testenv.Context(t), "x"),
			"join":     client.Join(testenv.Context(t), "127.0.0.1:1"),
			"health":   client.SetHealth(testenv.Context(t), hearsay.HealthHealthy),
			"converge": func() error { _, err := client.WaitConverged(testenv.Context(t)); return err }(),
		} {
			if !errors.Is(err, hearsay.ErrClosed) || !isCode(err, CodeEnded) {
				t.Errorf("%s after the end: %v", name, err)
			}
		}
		s, err := client.Status(testenv.Context(t))
		if err != nil || s.Node.Ended == "" {
			t.Errorf("%+v, %v", s, err)
		}
	})
}

func TestLeaveContinuesAfterClientDisconnects(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		h := Handler(node, Config{}).(*handler)
		if _, err := h.leave(ctx, &leaveRequest{}); err != nil || !errors.Is(node.Err(), hearsay.ErrLeft) {
			t.Errorf("%v, %v", err, node.Err())
		}
	})
}
