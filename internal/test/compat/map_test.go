//go:build unix

package compat

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// lastWithStoreFormat1 is the release that cannot read today's disk stores.
const lastWithStoreFormat1 release = "dc14fa6a"

// testMapUpgrade upgrades a map on disk with a quorum one member at a time, and downgrades it again. Like an orchestrator, it
// stops the next member as soon as the last one answers /readyz. Clients put, update, delete and read meanwhile. No request and no
// stop may fail or hang, and each read must give the last confirmed value.
func testMapUpgrade(c *cluster, released, today version) {
	changeMap(c, (*cacheCluster).restartMapInTurn, released, today)
}

// testMapOfToday downgrades a group and stores that today's code has created, and upgrades them again.
func testMapOfToday(c *cluster, released, today version) {
	changeMap(c, (*cacheCluster).restartMapInTurn, today, released)
}

// testMapAtOnce kills all members for each change, so that no peer supplies what a version fails to read from the other's files.
func testMapAtOnce(c *cluster, released, today version) {
	restart := func(cache *cacheCluster, v version) {
		if v.name == string(lastWithStoreFormat1) {
			cache.restartMapInTurn(v) // its only way back
		}
		cache.restartAll(v)
	}
	changeMap(c, restart, today, released)
}

// testMapBesideRelease creates and lists keys through one member of today, while two of a release hold the other shards.
func testMapBesideRelease(c *cluster, released, today version) {
	cache := &cacheCluster{cluster: c, program: "map", readyPath: "/readyz"}
	cache.settings = []string{"data_dir=" + filepath.Join(c.folder, "{node_id}")}
	cache.restartAll(released)
	cache.start(cacheIDs[0], today, cache.stopOldest())
	upgraded := cache.ready[len(cache.ready)-1]
	var keys []string
	for created, refused := 0, 0; (created < 5 || refused < 5) && !c.t.Failed(); {
		key := fmt.Sprintf("%05d", len(keys))
		keys = append(keys, key)
		switch answer := upgraded.request(0, http.MethodPut, "/create/"+key, ""); answer {
		case "200 true":
			created++
			cache.ready[0].read(0, "/keys/"+key, "new")
		case "200 refused":
			refused++
			cache.ready[0].read(0, "/keys/"+key, "")
			upgraded.request(0, http.MethodPut, "/keys/"+key, "put")
		default:
			c.t.Fatalf("creating %s gives %q", key, answer)
		}
	}
	upgraded.read(0, "/list", strings.Join(keys, " "))
	cache.stopAll()
}

// restartMapInTurn is restartInTurn with the step that docs/operate/older-releases.md gives for a downgrade to 0.4.
func (c *cacheCluster) restartMapInTurn(v version) {
	for _, id := range cacheIDs {
		address := c.stopOldest()
		if v.name == string(lastWithStoreFormat1) {
			store := filepath.Join(c.folder, id, "store")
			c.checkStoreIsRefused(id, v, address, store)
			must(c.t, os.Rename(store, store+".format2"))
		}
		c.start(id, v, address)
	}
	c.eachKey(c.verify)
}

// checkStoreIsRefused starts a member, which must end without changing its store.
func (c *cacheCluster) checkStoreIsRefused(id string, v version, address, store string) {
	read := func() map[string]string {
		files, err := os.ReadDir(store)
		must(c.t, err)
		contents := map[string]string{}
		for _, file := range files {
			contents[file.Name()] = string(readFile(c.t, filepath.Join(store, file.Name())))
		}
		return contents
	}
	before := read()
	m := c.launch(id, v, address)
	c.underLoad("the end of "+m.name, m.HasEnded)
	if !m.hasLostPort() && !strings.Contains(m.Log(), "the store has format 2") {
		c.t.Fatalf("%v has not refused its store", m)
	}
	if !maps.Equal(before, read()) {
		c.t.Fatalf("%v has changed its store", m)
	}
}

// changeMap runs testdata/map in one version, then in another, and in the first again. At the end, all members stop together.
func changeMap(c *cluster, restart func(*cacheCluster, version), first, second version) {
	cache := &cacheCluster{cluster: c, program: "map", hasAppends: true, readyPath: "/readyz"}
	cache.settings = []string{"data_dir=" + filepath.Join(c.folder, "{node_id}")}
	cache.addWriters()
	cache.restartAll(first)
	cache.eachKey(cache.write)
	group := cache.ready[0].request(0, http.MethodGet, "/group", "")
	for _, v := range []version{second, first} {
		restart(cache, v)
		cache.eachKey(cache.write)
		for _, m := range cache.ready {
			m.read(0, "/group", group[len("200 "):])
		}
	}
	cache.eachKey(cache.verify)
	cache.stopAll()
	c.t.Logf("%d confirmed writes of each client", cache.writers[0].writes)
}

// stopAll stops all members together, as a service manager does.
func (c *cacheCluster) stopAll() {
	for _, m := range c.ready {
		m.terminate()
	}
	for _, m := range c.ready {
		m.checkExit()
	}
	c.ready = nil
}
