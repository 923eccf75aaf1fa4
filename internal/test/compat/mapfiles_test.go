package compat

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/wire"
)

// mapFolder has the data directories of three members with a quorum and a map on disk. n3 has stopped cleanly, and missed
// the last writes. n1 and n2 have then crashed, with these writes in the logs of their stores.
const mapFolder = "map"

// Further files in mapFolder.
const (
	mapExportFile = "export.db"
	mapFactsFile  = "facts.json"
)

// mapFacts is the content of mapFactsFile.
type mapFacts struct {
	Group string `json:"group"`
	// Token is that of the last lock.
	Token     uint64    `json:"token"`
	CrashedAt time.Time `json:"crashed_at"`
}

// mapTTL is that of the key "expiring".
const mapTTL = time.Hour

// TestReleasedMapFiles starts members with the recorded directories. They must continue the group, and have the last values.
func TestReleasedMapFiles(t *testing.T) {
	for name, ids := range map[string][]string{"all": {"n1", "n2", "n3"}, "one in-sync replica": {"n3", "n2"}} {
		t.Run(name, func(t *testing.T) {
			eachReleaseWith(t, mapFolder, func(t *testing.T, r release) {
				h, facts := r.hostAfterCrash(t)
				must(t, os.CopyFS(h.folder, os.DirFS(r.path(mapFolder))))
				m := h.startMap(ids...)[0]
				m.checkValues()
				if now := m.facts(); now.Group != facts.Group || now.Token <= facts.Token {
					t.Errorf("the group %s gives the token %d, after %s gave %d", now.Group, now.Token, facts.Group, facts.Token)
				}
				m.put("later", "3", 0)
				m.checkExpiry(facts)
			})
		})
	}
}

func TestReleasedMapExport(t *testing.T) {
	eachReleaseWith(t, mapFolder, func(t *testing.T, r release) {
		h, facts := r.hostAfterCrash(t)
		m := h.startMap("n1", "n2", "n3")[0]
		_, err := m.values.Import(testenv.Context(t), bytes.NewReader(readFile(t, r.path(mapFolder, mapExportFile))))
		must(t, err)
		m.checkValues()
		m.checkExpiry(facts)
	})
}

// hostAfterCrash returns a host whose clock is shortly before the end of mapTTL.
func (r release) hostAfterCrash(t *testing.T) (h *host, facts mapFacts) {
	h = newHost(t, r, "udp")
	readJSON(t, r.path(mapFolder, mapFactsFile), &facts)
	time.Sleep(time.Until(facts.CrashedAt) + mapTTL - testenv.Hung)
	return h, facts
}

func (r release) recordMap(t *testing.T) {
	h := newHost(t, r, "udp")
	members := h.startMap("n1", "n2", "n3")
	m := members[0]
	for key, value := range map[string]string{"kept": "größe", "empty": "", "raised": "1", "lowered": "2", "deleted": "1"} {
		m.put(key, value, 0)
	}
	// A restart moves the values of a store from its log to its tree.
	for i, member := range members {
		time.Sleep(time.Minute)
		member.stop()
		if id := member.node.ID(); id != "n3" {
			members[i] = h.startMap(id)[0]
		}
	}
	m = members[0]
	m.put("raised", "2", 0)
	m.put("lowered", "1", 0)
	must(t, m.values.Delete(t.Context(), "deleted"))
	m.put("expiring", "1", mapTTL)
	m.checkValues()
	var export bytes.Buffer
	_, err := m.values.Export(t.Context(), &export)
	must(t, err)
	facts := m.facts()
	synctest.Wait()
	for id := range addresses {
		must(t, os.CopyFS(r.path(mapFolder, id), os.DirFS(filepath.Join(h.folder, id))))
	}
	must(t, os.WriteFile(r.path(mapFolder, mapExportFile), export.Bytes(), 0o666))
	writeJSON(t, r.path(mapFolder, mapFactsFile), facts)
}

// mapMember is a member of today with a map on disk.
type mapMember struct {
	t      *testing.T
	node   *hearsay.Node
	group  *quorum.Group
	store  *diskstore.Store
	values *sharded.Map[wire.StringValue]
}

// startMap starts members, each with the data directory of its name.
func (h *host) startMap(ids ...string) (members []*mapMember) {
	for _, id := range ids {
		store, err := diskstore.Open(filepath.Join(h.folder, id, "store"))
		must(h.t, err)
		h.t.Cleanup(func() { _ = store.Close() })
		node, group := h.startVoter(id)
		config := sharded.Config{Placement: placement.Config{Shards: 4, Quorum: group}, Timeout: time.Minute}
		values, err := sharded.StartMap[wire.StringValue](node, config, store)
		must(h.t, err)
		members = append(members, &mapMember{h.t, node, group, store, values})
	}
	return members
}

func (m *mapMember) stop() {
	ctx := testenv.Context(m.t)
	must(m.t, errors.Join(m.node.Drain(ctx), m.node.Leave(ctx), m.store.Close()))
}

func (m *mapMember) put(key, value string, ttl time.Duration) {
	m.t.Helper()
	must(m.t, m.values.Put(m.t.Context(), key, &wire.StringValue{Value: value}, ttl))
}

// facts takes a lock, and describes the present.
func (m *mapMember) facts() (facts mapFacts) {
	ctx := testenv.Context(m.t)
	must(m.t, m.group.Lead(ctx, "job", func(_ context.Context, token uint64) error {
		facts.Token = token
		return nil
	}))
	status, err := m.group.Status(ctx)
	must(m.t, err)
	facts.Group, facts.CrashedAt = status.Group, time.Now().UTC()
	return facts
}

func (m *mapMember) checkValues() {
	m.t.Helper()
	for key, want := range map[string]string{"kept": "größe", "empty": "", "raised": "2", "lowered": "1", "expiring": "1"} {
		got, err := m.values.Get(m.t.Context(), key)
		if err != nil || got.Value != want {
			m.t.Errorf("the key %q has %v with the error %v, want %q", key, got, err, want)
		}
	}
	m.checkAbsent("deleted")
}

func (m *mapMember) checkExpiry(facts mapFacts) {
	m.t.Helper()
	time.Sleep(time.Until(facts.CrashedAt) + mapTTL + time.Second)
	m.checkAbsent("expiring")
}

func (m *mapMember) checkAbsent(key string) {
	m.t.Helper()
	got, err := m.values.Get(m.t.Context(), key)
	if !errors.Is(err, sharded.ErrNotFound) {
		m.t.Errorf("the key %q has %v with the error %v, want no value", key, got, err)
	}
}
