package user_test

import (
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// disksFile has the disks of two members of a sharded service, before and after some changes.
const disksFile = "disks.json"

type recordedDisks struct{ Before, After [2]*disk }

// One member starts with an outdated disk. Only the notes tell which data is newer, and which key was deleted.
func TestNotesOfReleasedMembers(t *testing.T) {
	if mustRecord(disksFile) {
		synctest.Test(t, recordDisks)
	}
	for outdated := range 2 {
		synctest.Test(t, func(t *testing.T) {
			var r recordedDisks
			readJSON(t, disksFile, &r)
			disks := r.After
			disks[outdated] = r.Before[outdated]
			time.Sleep(5 * time.Minute) // each bubble begins at the same instant
			write := startServices(t, disks)
			write("later", []byte("3"))
			want := map[string]string{"kept": "1", "raised": "2", "lowered": "1", "later": "3"}
			for i, d := range disks {
				if got := d.clone().Data; !maps.Equal(got, want) {
					t.Errorf("after a start with an outdated disk %d, disk %d has %v, want %v", outdated, i, got, want)
				}
			}
		})
	}
}

func recordDisks(t *testing.T) {
	var disks [2]*disk
	for i := range disks {
		disks[i] = &disk{Data: map[string]string{}, Noted: map[string][]byte{}}
	}
	write := startServices(t, disks)
	for key, value := range map[string]string{"kept": "1", "raised": "1", "lowered": "2", "deleted": "1"} {
		write(key, []byte(value))
	}
	r := recordedDisks{Before: [2]*disk{disks[0].clone(), disks[1].clone()}}
	write("raised", []byte("2"))
	write("lowered", []byte("1"))
	write("deleted", nil)
	r.After = [2]*disk{disks[0].clone(), disks[1].clone()}
	writeJSON(t, disksFile, r)
}

// startServices starts a member on each disk, and returns a function that writes at the holder.
func startServices(t *testing.T, disks [2]*disk) (write func(key string, value []byte)) {
	var services []*sharded.Service
	for i, node := range startNodes(t, "n1", "n2") {
		group, err := quorum.Start(node, quorum.Config{Expect: 2, Dir: t.TempDir()})
		must(t, err)
		service, err := sharded.Start(node, sharded.Config{Placement: placement.Config{Shards: 1, Copies: 2, Quorum: group}}, disks[i])
		must(t, err)
		services = append(services, service)
	}
	time.Sleep(time.Minute)
	holder := slices.IndexFunc(services, func(s *sharded.Service) bool { return s.Shards().HoldsShard(0) })
	if holder < 0 {
		t.Fatal("no member holds the shard")
	}
	return func(key string, value []byte) {
		must(t, services[holder].Do(t.Context(), key, func(uint64) { _ = disks[holder].Load(key, value) }))
	}
}

// disk is a sharded.DurableStore.
type disk struct {
	mu    sync.Mutex
	Data  map[string]string
	Noted map[string][]byte
}

func (d *disk) clone() *disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &disk{Data: maps.Clone(d.Data), Noted: maps.Clone(d.Noted)}
}

func (d *disk) Keys() ([]string, error) { return slices.Sorted(maps.Keys(d.clone().Data)), nil }

func (d *disk) Notes() (map[string][]byte, error) { return d.clone().Noted, nil }

func (d *disk) Save(key string) ([]byte, error) {
	if value, ok := d.clone().Data[key]; ok {
		return []byte(value), nil
	}
	return nil, nil
}

func (d *disk) Load(key string, value []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if value == nil {
		delete(d.Data, key)
	} else {
		d.Data[key] = string(value)
	}
	return nil
}

func (d *disk) SetNote(name string, note []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if note == nil {
		delete(d.Noted, name)
	} else {
		d.Noted[name] = slices.Clone(note)
	}
	return nil
}
