//go:build unix

package compat

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
)

// testMapUpgrade upgrades a map on disk with a quorum one member at a time, and downgrades it again. Like an orchestrator, it
// stops the next member as soon as the last one answers /readyz. Clients put, update, delete and read meanwhile. No request and no
// stop may fail or hang, and each read must give the last confirmed value.
func testMapUpgrade(c *cluster, released, today version) {
	changeMap(c, (*cacheCluster).restartInTurn, released, today)
}

// testMapOfToday downgrades a group and stores that today's code has created, and upgrades them again.
func testMapOfToday(c *cluster, released, today version) {
	changeMap(c, (*cacheCluster).restartInTurn, today, released)
}

// testMapAtOnce kills all members for each change, so that no peer supplies what a version fails to read from the other's files.
func testMapAtOnce(c *cluster, released, today version) {
	changeMap(c, (*cacheCluster).restartAll, today, released)
}

// testMapBesideRelease creates and lists keys through one member of today, while two of a release hold the other shards.
func testMapBesideRelease(c *cluster, released, today version) {
	cache := &cacheCluster{cluster: c, program: "map"}
	cache.settings = []string{"data_dir=" + filepath.Join(c.folder, "{node_id}")}
	cache.restartAll(released)
	cache.start(cacheIDs[0], today, cache.stopOldest())
	upgraded := cache.ready[len(cache.ready)-1]
	var keys []string
	for number := range 20 {
		key := fmt.Sprintf("%05d", number)
		keys = append(keys, key)
		for _, want := range []string{"200 true", "200 false"} {
			if answer := upgraded.request(0, http.MethodPut, "/create/"+key, ""); answer != want {
				c.t.Fatalf("creating %s gives %q, want %q", key, answer, want)
			}
		}
		cache.ready[0].read(0, "/keys/"+key, "new")
	}
	upgraded.read(0, "/list", strings.Join(keys, " "))
	cache.stopAll()
}

// changeMap runs testdata/map in one version, then in another, and in the first again. At the end, all members stop together.
func changeMap(c *cluster, restart func(*cacheCluster, version), first, second version) {
	cache := &cacheCluster{cluster: c, program: "map", hasAppends: true}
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
