package shardedtest_test

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	storedisk "github.com/hearsay-gossip/hearsay/placement/sharded/internal/disk"
)

// disk has what a store has made durable.
type disk struct {
	data, notes files
	// damaged has the keys whose data cannot be read until it is written again.
	damaged map[string]bool
}

func (d *disk) setData(key string, saved []byte) {
	d.data.set(key, saved)
	delete(d.damaged, key)
}

type files map[string][]byte

func (f files) set(name string, content []byte) {
	if f[name] = slices.Clone(content); content == nil {
		delete(f, name)
	}
}

func newDisk() *disk { return &disk{files{}, files{}, map[string]bool{}} }

func (d *disk) clone() *disk {
	return &disk{maps.Clone(d.data), maps.Clone(d.notes), maps.Clone(d.damaged)}
}

// diskFault is what is wrong with the disk of a host.
type diskFault struct {
	// delay is the longest time that is added to a write, and failures the share of the writes that fail.
	delay    time.Duration
	failures float64
	// hangs: no write returns.
	hangs bool
	// Save refuses the keys in unreadable, and Load those in unwritable.
	unreadable, unwritable []string
	// onWrite, unless nil, is called after each write.
	onWrite func()
	// hasFailed: a write has just failed.
	hasFailed bool
	// reserveTaken is the share of its reserve that the volume has lost, or 0 if it has room.
	reserveTaken float64
}

// syncTime is the longest time of a write to a sound disk.
const syncTime = 4 * time.Millisecond

func newStore(p *program) sharded.Store {
	if p.l.isInMemory {
		p.disk = newDisk()
		return memoryStore(p.disk.data)
	}
	if p.l.isBatched {
		store := batchStore{plainStore{p}, maps.Clone(p.disk.data), map[string]bool{}}
		if p.l.isTroubled {
			return &measuredStore{store, private.New[storedisk.Files](volume{p.host})}
		}
		return store
	}
	return plainStore{p}
}

// memoryStore starts empty in each process.
type memoryStore files

func (s memoryStore) Save(key string) ([]byte, error) { return s[key], nil }

func (s memoryStore) Load(key string, saved []byte) error {
	files(s).set(key, saved)
	return nil
}

// plainStore is a DurableStore. Each write takes time, so a crash can come between data and note.
type plainStore struct{ *program }

func (s plainStore) write(change func()) error {
	if s.runs() { // the deferred functions of a process run after its crash
		s.sleep(s.l.upTo(syncTime + s.fault.delay))
		_ = s.Await(context.Background(), func() bool { return !s.fault.hangs }) // or the process has ended
	}
	if !s.runs() {
		return hearsay.ErrClosed
	}
	if s.fault.hasFailed = s.l.random.Float64() < s.fault.failures; s.fault.hasFailed {
		return syscall.ENOSPC
	}
	if change(); s.fault.onWrite != nil {
		s.fault.onWrite()
	}
	return nil
}

func (s plainStore) read(from files, key string) ([]byte, error) {
	if slices.Contains(s.fault.unreadable, key) {
		return nil, syscall.EIO
	}
	return from[key], nil
}

func (s plainStore) Save(key string) ([]byte, error) {
	if s.disk.damaged[key] {
		return nil, syscall.EBADMSG
	}
	return s.read(s.disk.data, key)
}

func (s plainStore) Load(key string, saved []byte) error {
	if slices.Contains(s.fault.unwritable, key) {
		return syscall.EINVAL
	}
	return s.write(func() { s.disk.setData(key, saved) })
}

func (s plainStore) SetNote(name string, note []byte) error {
	return s.write(func() { s.disk.notes.set(name, note) })
}

func (s plainStore) Keys() ([]string, error) {
	s.spendStartTime()
	return slices.Sorted(maps.Keys(s.disk.data)), nil
}

func (s plainStore) Notes() (map[string][]byte, error) { return maps.Clone(s.disk.notes), nil }

// batchStore is a BatchStore. What it has not committed ends with the process.
type batchStore struct {
	plainStore
	memory files
	// isUncommitted has the keys that Save reads without the disk.
	isUncommitted map[string]bool
}

func (s batchStore) Save(key string) ([]byte, error) {
	if s.disk.damaged[key] && !s.isUncommitted[key] {
		return nil, syscall.EBADMSG
	}
	return s.read(s.memory, key)
}

func (s batchStore) Load(key string, saved []byte) error {
	if slices.Contains(s.fault.unwritable, key) {
		return syscall.EINVAL
	}
	s.memory.set(key, saved)
	s.isUncommitted[key] = true
	return nil
}

func (s batchStore) Commit(b sharded.Batch) error {
	return s.write(func() {
		for key, saved := range b.Data {
			s.disk.setData(key, saved)
			if bytes.Equal(saved, s.memory[key]) {
				delete(s.isUncommitted, key)
			}
		}
		for name, note := range b.Notes {
			s.disk.notes.set(name, note)
		}
	})
}

// measuredStore is a batchStore that knows its space, as a store of package diskstore does.
type measuredStore struct {
	batchStore
	private.Part[storedisk.Files]
}

// volume measures the disk of a host.
type volume struct{ host *host }

func (volume) SetUser(nodeapi.Host)            {}
func (volume) SkippedUpkeep() (string, string) { return "", "" }
func (volume) ExpectCommits()                  {}

func (v volume) Space() storedisk.Space {
	space := storedisk.Space{Total: 1 << 30, Free: 1 << 29}
	if taken := v.host.fault.reserveTaken; taken > 0 {
		space.Free = int64(float64(space.Reserve()) * (1 - taken))
	}
	return space
}

// sharedDiskFaults often strike several disks at about the same time.
var sharedDiskFaults = []stormFault{
	{"slow disk", func(s *storm, h *host, d time.Duration) {
		setFor(s, &h.fault.delay, draw.One(s.random, 600*time.Millisecond, 2*time.Second, 6*time.Second), d)
	}},
	{"filling disk", fillDisk},
	{"disks that fill together", func(s *storm, _ *host, d time.Duration) {
		for _, h := range s.servers() {
			fillDisk(s, h, d)
		}
	}},
}

// fillDisk takes a volume into its reserve, a moment later. Beyond half of that, it takes no replicas either.
func fillDisk(s *storm, h *host, d time.Duration) {
	lag, taken := s.upTo(min(d/2, 4*time.Second)), draw.One(s.random, 0.01, 0.01, 0.4, 0.9)
	s.after(lag, func() { setFor(s, &h.fault.reserveTaken, taken, d-lag) })
}
