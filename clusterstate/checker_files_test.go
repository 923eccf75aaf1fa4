package clusterstate

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/sim"
)

// This file has the part of the checker for imports, and for files that the member has not written.

// stagingWriter is the only writer of the other cluster.
const stagingWriter = 42

var elsewhere = &clusterIdentity{Keys: []uint64{1}, Seeds: []uint64{1}}

func (p *checkedProcess) isOfStaging() bool { return p.store.ledger.Head(stagingWriter) > 0 }

// swapFile restarts a member with a file without an identity, or once in a run with a damaged, moved or foreign one.
func (k *checker) swapFile(n *sim.Node, d time.Duration) {
	h := k.hosts[n]
	if !n.Running() || h.process.disk == nil || h.process.store.fileCheck != nil || h.process.isOfStaging() || h.process.store.isFileBehind() {
		return
	}
	n.CrashFor(d)
	own := readDisk(k.t, h.disk.Bytes)
	dice := k.Rand().IntN(5)
	if dice == 0 || k.hasOddFile || own.Writers() == 0 {
		h.disk = &logfile.Memory{Bytes: fileOf(k.t, own, nil)}
		k.reach("a file without an identity")
		return
	}
	file := slices.Clone(h.disk.Bytes)
	switch dice {
	case 1:
		file[len(fileOf(k.t, ledger.New(randomID, defaultMemory), nil))]++
	case 2:
		file = fileOf(k.t, own, elsewhere)
	case 3:
		file = k.stagingFile(nil)
	case 4:
		file = k.stagingFile(own.Everything())
	}
	h.disk, k.hasOddFile = &logfile.Memory{Bytes: file}, true
	h.confirmed.SetInt64(0)
}

// stagingFile returns the file of a cluster that has begun with a backup, and has overwritten everything.
func (k *checker) stagingFile(backup ledger.Delta) []byte {
	l := ledger.New(func() uint64 { return stagingWriter }, defaultMemory)
	k.must(l.Load(backup))
	if s := detached(l, k.Nodes()[1].Now); backup != nil {
		s.startFork(s.identifyingWriters(), nil)
	}
	for key := range 16 {
		k.must(l.Write(k.trueMillis(), resetOp, ledger.Op{Field: plainField, Key: strconv.Itoa(key), Value: []byte("staging")}))
	}
	k.stagingHas = l
	return fileOf(k.t, l, elsewhere)
}

// checkApart checks a process with the state of staging. It may have got that only in place of nothing, and gets nothing else.
func (k *checker) checkApart(p *checkedProcess) error {
	for i := range k.ops {
		if writer := k.ops[i].writer; p.seen.Bit(i) == 1 || p.store.ledger.Head(writer) > k.stagingHas.Head(writer) {
			return errors.New("guarantee 6: the store has merged two histories")
		}
	}
	return nil
}

// followRemedies takes their files from the members that need an operator: those that are kept apart, and a damaged one if no
// other has a state.
func (k *checker) followRemedies() {
	hasState, isApart := false, map[string]bool{}
	for _, s := range k.stores {
		hasState = hasState || s.ledger.Writers() > 0
		for id := range s.foreignMembers {
			isApart[id] = true
		}
	}
	for _, n := range k.Nodes() {
		if len(k.hosts[n].disk.Aside) > 0 {
			k.reach("a file set aside")
		}
		if k.hasOddFile && (isApart[n.ID()] || !hasState) {
			n.CrashFor(time.Second)
			k.hosts[n].disk = new(logfile.Memory)
			k.hosts[n].confirmed.SetInt64(0)
		}
	}
}

// importOps has the effect of writeOps, by way of a backup. Each addition must follow a reset, and nothing may have expired.
func importOps(s *Store, ops ...ledger.Op) error {
	var backup bytes.Buffer
	source := detached(ledger.New(func() uint64 { return 1 }, defaultMemory), s.node.Now)
	if err := errors.Join(writeOps(source, ops...), source.WriteBackup(&backup)); err != nil {
		return err
	}
	plan, err := s.planImport(context.Background(), &backup, ImportOptions{Replace: true})
	if err != nil {
		return err
	}
	return s.writeImport(plan)
}

// replacement returns the operations of an import that replaces everything.
func (k *checker) replacement(keys int) []ledger.Op {
	ops := []ledger.Op{resetOp, addOp(k.Rand().Int64N(200))}
	for key := range keys {
		kind := []ledger.Kind{ledger.Set, ledger.Remove}[k.Rand().IntN(2)]
		ops = append(ops, ledger.Op{Kind: kind, Field: plainField, Key: strconv.Itoa(key), Value: []byte(strconv.Itoa(len(k.ops) + len(ops)))})
	}
	k.reach("an import")
	return ops
}
