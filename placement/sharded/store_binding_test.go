package sharded

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestRollingRestartsApplyEachWriteOnce(t *testing.T) {
	testenv.Long(t)
	for _, kind := range []storeKind{inMemory, plain, batched} {
		t.Run(string(kind), func(t *testing.T) {
			d := deploy(t, setup{seed: testenv.Seed(1), nodes: 4}, kind)
			confirmed, isOver := map[string][]string{}, false
			d.client.Go(func() {
				for i := 0; !isOver; i++ {
					key, mark, hosts := fmt.Sprint("k", i%deployedKeys), fmt.Sprint("<", i, ">"), d.running()
					if status, _, _ := d.send(http.MethodPost, hosts[i%len(hosts)].ID(), key, mark); status == http.StatusOK {
						confirmed[key] = append(confirmed[key], mark)
					}
					sleep(d.client, 50*time.Millisecond)
				}
			})
			for range 3 {
				d.roll()
			}
			if isOver = true; len(confirmed) != deployedKeys || len(d.begun) > 0 {
				t.Errorf("%d keys were written, and the shards %v have lacked data", len(confirmed), d.begun)
			}
			d.run(15 * time.Second)
			for _, key := range slices.Sorted(maps.Keys(confirmed)) {
				value := d.must(http.MethodGet, d.hosts[0], key, "")
				for _, mark := range append(confirmed[key], "old") {
					if strings.Count(value, mark) != 1 {
						t.Fatalf("%s is %s, want %s once", key, value, mark)
					}
				}
			}
		})
	}
}

// disksFromBeforeTheQuorum returns the disks of three members that ran without a quorum, on which all keys have the value "old".
// Release 0.6 has written the notes, which are in format 1.
func disksFromBeforeTheQuorum(t *testing.T) map[string]*simDisk {
	decode := func(text string) []byte {
		note, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		return note
	}
	all := map[string]*simDisk{}
	for id, note := range map[string]string{
		"n0": "0801116b7c046d5da5dc161a02ffff20012810320d0a026e3211bfbfdae9890fff00320d0a026e31113f5b7e53af409f0b",
		"n1": "0801113f5b7e53af409f0b1a02ffff20012810320d0a026e3211bfbfdae9890fff00320d0a026e30116b7c046d5da5dc16",
		"n2": "080111bfbfdae9890fff001a02ffff20012810320d0a026e31113f5b7e53af409f0b320d0a026e30116b7c046d5da5dc16",
	} {
		all[id] = &simDisk{store: store{}, notes: store{memberNoteName: decode(note)}}
		for i := range deployedKeys {
			key := fmt.Sprint("k", i)
			all[id].store[key] = []byte("old")
			all[id].notes[keyNotePrefix+key] = decode("08acf3bed6c61b1090add2f693a0d70119cba06b5736faf67e")
		}
	}
	return all
}

func TestStoresFromBeforeTheQuorumOpenWhole(t *testing.T) {
	for _, kind := range []storeKind{plain, batched} {
		d := deployOn(t, setup{seed: testenv.Seed(1), nodes: 3}, kind, disksFromBeforeTheQuorum(t))
		d.settle()
		d.expectAll("old")
		d.putAll("new")
		forAll(d.hosts, (*sim.Node).Restart)
		d.settle()
		d.expectAll("new")
		if d.checkCopies(); len(d.begun) > 0 {
			t.Errorf("the shards %v have begun without data", d.begun)
		}
	}
}

func TestStoresFromBeforeTheQuorumWaitForEachOther(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	all := disksFromBeforeTheQuorum(t)
	late := all["n2"]
	delete(all, "n2")
	starts := 0
	d := deployOn(t, setup{seed: testenv.Seed(1), nodes: 3, configure: func(c *Config) {
		if starts++; starts == 3 { // so n2 votes, but lacks the service
			c.Placement.Name, c.Placement.Filter = "other", placement.Role("none")
		}
	}}, plain, all)
	d.run(time.Minute)
	d.expectFinding(kindDataMissing, "n2")
	d.disks["n2"] = late
	d.hosts[2].Restart()
	d.settle()
	d.expectAll("old")
}

func TestForeignStoreIsNeverOverwrittenByANewService(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const ofAnotherQuorum = "belongs to the quorum"
	for problem, foreign := range map[string]*simDisk{
		ofAnotherQuorum:          deploy(t, setup{seed: testenv.Seed(2), nodes: 3}, plain).disks["n2"].clone(),
		"from before the quorum": disksFromBeforeTheQuorum(t)["n2"],
	} {
		d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, plain)
		d.disks["n2"] = foreign
		for range 2 {
			d.hosts[2].Restart()
			d.run(30 * time.Second)
			if d.putAll("new"); foreign.loads > 0 || len(foreign.store) != deployedKeys {
				t.Fatalf("%s: the Store was changed", problem)
			}
		}
		if finding := d.expectFinding(kindForeign, problem); problem == ofAnotherQuorum {
			d.paste(finding)
			d.run(30 * time.Second)
		}
		d.expectFinding(kindForeign, "to serve its data instead")
		d.expectAll("new")
		forAll(d.hosts, (*sim.Node).Crash)
		d.dir, d.disks["n0"], d.disks["n1"] = "other", nil, nil
		forAll(d.hosts, (*sim.Node).Start)
		for _, kind := range []string{kindForeign, kindDataMissing} {
			d.run(30 * time.Second)
			d.paste(d.expectFinding(kind, "hearsay replicas"))
		}
		d.settle()
		d.expectAll("old")
		d.checkCopies()
	}
}

func TestStoresOutliveAllFilesOfTheQuorum(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 4, func(d *deployment) {
		forAll(d.hosts, (*sim.Node).Crash)
		d.dir = "other"
		forAll(d.hosts, (*sim.Node).Start)
		d.run(30 * time.Second)
		d.expect(http.MethodGet, d.hosts[0], "k0", "", http.StatusServiceUnavailable, "replicas adopt")
		d.paste(d.expectFinding(kindForeign, "belongs to the quorum"))
		d.run(10 * time.Second)
		d.paste(d.expectFinding(kindDataMissing, "no record"))
		d.settle()
		d.expectAll("old")
	})
}

func TestSurvivorServesItsDataAfterARecovery(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		forAll(d.hosts[1:], (*sim.Node).Crash)
		d.dir, d.disks["n1"], d.disks["n2"] = "other", nil, nil
		forAll(d.hosts[1:], (*sim.Node).Start)
		d.run(30 * time.Second)
		d.in(d.hosts[0], func() {
			if err := d.groups["n0"].Recover(context.Background()); err != nil {
				d.t.Error(err)
			}
		})
		d.run(30 * time.Second)
		d.paste(d.expectFinding(kindDataMissing, "no record"))
		d.settle()
		d.expectAll("old")
	})
}

// The placement can choose another leaseholder at any time, here because of a drain.
func TestBeginOutlastsAMoveOfTheShard(t *testing.T) {
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3, shards: 1}, plain)
	forAll(d.hosts[1:], (*sim.Node).Crash)
	d.dir = "other"
	forAll(d.hosts[1:], (*sim.Node).Start)
	d.run(30 * time.Second)
	d.in(d.hosts[0], func() {
		if err := d.groups["n0"].Recover(context.Background()); err != nil {
			t.Error(err)
		}
	})
	d.run(30 * time.Second)
	for i, from := range d.hosts {
		for _, to := range slices.Concat(d.hosts[:i], d.hosts[i+1:]) {
			d.SetLink(from, to, sim.Link{Latency: 100 * time.Millisecond})
		}
	}
	isHolder := func(n *sim.Node) bool { return d.services[n.ID()].all[0].tenure != nil }
	holder := d.hosts[slices.IndexFunc(d.hosts, isHolder)]

	d.paste(d.expectFinding(kindDataMissing, "no record"))
	rules := d.services[holder.ID()].all[0].tenure
	d.until(func() bool { return rules.set.state == epochOffered })
	if err := d.drain(holder, 20*time.Second); err != nil {
		t.Fatalf("%v\n%s", err, d.describe())
	}
	d.expectAll("old")
	d.expectFinding(kindBeganWithout, "")
}

func TestSoleSurvivorAsksForMembersBeforeItBegins(t *testing.T) {
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, plain)
	forAll(d.hosts[1:], (*sim.Node).Crash)
	d.run(2 * time.Minute)
	d.in(d.hosts[0], func() {
		if err := d.groups["n0"].Recover(context.Background()); err != nil {
			t.Error(err)
		}
	})
	d.run(30 * time.Second)
	d.in(d.client, func() {
		_, err := hearsay.NewMethod[wire.Empty, wire.Int64Value]("sharded/begin").Call(d.client.Context(time.Second), d.client, "n0", &wire.Empty{})
		if err == nil || !strings.Contains(err.Error(), "start more") {
			t.Errorf("got %v, want a request for more members", err)
		}
	})
	d.dir, d.disks["n1"] = "other", nil
	d.hosts[1].Start()
	d.run(30 * time.Second)
	d.paste(d.expectFinding(kindDataMissing, "no record"))
	d.settle()
	d.expectAll("old")
}

func TestRollingRestartChangesCopies(t *testing.T) {
	testenv.Long(t)
	onDisks(t, 5, func(d *deployment) {
		value := "old"
		for _, d.copies = range []int{5, 2, 3} {
			for _, n := range d.hosts {
				d.stop(n)
				n.Start()
				d.run(10 * time.Second)
				d.expectAll(value)
				value = fmt.Sprint(d.copies, n)
				d.putAll(value)
			}
			d.settle()
			d.checkCopies()
		}
	})
}

func TestStartRefusesAStoreWithOtherSettings(t *testing.T) {
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, plain)
	ephemeral, err := quorum.Start(d.client, quorum.Config{Expect: 3, Ephemeral: true})
	if err != nil {
		t.Fatal(err)
	}
	for want, config := range map[string]placement.Config{
		"set Shards to 16": {Shards: 8, Quorum: d.groups["n0"]},
		"its own Store":    {Shards: 16, Quorum: d.groups["n0"], Name: "other"},
		"set data_dir":     {Shards: 16, Quorum: ephemeral},
		"nil or empty":     {Shards: 16, Quorum: (*quorum.Group)(nil)},
	} {
		disk := d.disks["n0"].clone()
		_, err := Start(d.client, Config{Placement: config}, disk)
		if err == nil || !strings.Contains(err.Error(), want) || !maps.EqualFunc(disk.notes, d.disks["n0"].notes, bytes.Equal) {
			t.Errorf("got %v, want an error with %q, and unchanged notes", err, want)
		}
	}
}

func TestEmptyMembersWithAnotherNumberOfShardsBeginNothing(t *testing.T) {
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, plain)
	forAll(d.hosts, (*sim.Node).Crash)
	d.shards, d.disks = 8, map[string]*simDisk{}
	forAll(d.hosts, (*sim.Node).Start)
	d.run(30 * time.Second)
	d.expect(http.MethodGet, d.hosts[0], "k0", "", http.StatusServiceUnavailable, "set Shards to 16")
	d.expectFinding(kindMismatch, "16 shards")
}

func TestNewMemberWithWrongSettingsDoesNoHarm(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, mistake := range map[string]func(*Config){
		"shards": func(c *Config) { c.Placement.Shards *= 2 },
		"copies": func(c *Config) { c.Placement.Copies = 1 },
	} {
		t.Run(name, func(t *testing.T) {
			d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, plain)
			d.configure = mistake
			wrong := d.Add("n3")
			d.hosts = append(d.hosts, wrong)
			d.run(30 * time.Second)
			if d.putAll("new"); name == "shards" {
				d.expectFinding(kindMismatch, "set Shards to 16")
			}
			wrong.Crash()
			d.settle()
			d.expectAll("new")
			d.configure = nil
			wrong.Start()
			d.settle()
			d.checkCopies()
		})
	}
}

func TestEmptyMemberDrainsWhileShardsWaitForTheirData(t *testing.T) {
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, plain)
	forAll(d.hosts, (*sim.Node).Crash)
	d.disks = map[string]*simDisk{}
	forAll(d.hosts, (*sim.Node).Start)
	d.run(30 * time.Second)
	d.expectFinding(kindDataMissing, "n0, n1, n2")
	d.stop(d.hosts[0])
}
