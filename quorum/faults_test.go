package quorum

import (
	"slices"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/sim"
)

// trialFault ends after its time, or with the episode.
type trialFault struct {
	name  string
	begin func(tr *trial, n *sim.Node, d time.Duration)
}

var faults = append(commonFaults(), ownFaults...)

func commonFaults() (common []trialFault) {
	for _, kind := range draw.Kinds[*sim.Node]() {
		common = append(common, trialFault{kind.Name, func(_ *trial, n *sim.Node, d time.Duration) { kind.Begin(n, d) }})
	}
	return common
}

var ownFaults = []trialFault{
	{"partition with a change of sides", (*trial).changeSides},
	{"blocked link", func(tr *trial, n *sim.Node, _ time.Duration) { tr.Cut(n, tr.others(n)[tr.Rand().IntN(tr.candidates)]) }},
	{"bad link", func(tr *trial, n *sim.Node, _ time.Duration) {
		tr.SetLink(n, nil, sim.Link{Latency: tr.upTo(500 * time.Millisecond), Spread: tr.upTo(2 * time.Second), Loss: tr.Rand().Float64() / 2})
	}},
	{"crash", (*trial).crash},
	{"power cut", func(tr *trial, _ *sim.Node, d time.Duration) {
		for _, n := range tr.hosts {
			tr.crash(n, d-tr.upTo(d))
		}
	}},
	{"clean stop", func(tr *trial, n *sim.Node, d time.Duration) {
		tr.noteEnd()
		stopCleanly(n)
		tr.At(tr.Now()+d, n.Start)
	}},
	{"second process", func(tr *trial, n *sim.Node, _ time.Duration) {
		tr.losses++
		tr.Add(n.ID())
	}},
	{"lost disk", func(tr *trial, n *sim.Node, d time.Duration) { tr.replaceFile(n, d, nil) }},
	{"restored disk", func(tr *trial, n *sim.Node, d time.Duration) { tr.replaceFile(n, d, tr.backups[n]) }},
	{"cloned disk", func(tr *trial, n *sim.Node, d time.Duration) { tr.replaceFile(n, d, fileOf(tr.anyHost()).Bytes) }},
	{"damaged disk", func(tr *trial, n *sim.Node, d time.Duration) {
		content := slices.Clone(fileOf(n).Bytes)
		if len(content) > 0 {
			content[tr.Rand().IntN(len(content))] ^= 1
		}
		tr.replaceFile(n, d, content)
	}},
	{"full disk", func(tr *trial, n *sim.Node, d time.Duration) {
		fileOf(n).Err = syscall.ENOSPC
		tr.At(tr.Now()+d, func() { fileOf(n).Err = nil })
		tr.provokeWrite()
	}},
	{"torn write", func(tr *trial, n *sim.Node, d time.Duration) {
		fileOf(n).Err = syscall.EIO // half of the write arrives
		tr.provokeWrite()
		tr.At(tr.Now()+shortestFault/2, func() {
			tr.crash(n, d/2)
			fileOf(n).Err = nil
		})
	}},
	{"slow disk", func(tr *trial, n *sim.Node, d time.Duration) {
		diskOf(n).SyncTime = tr.upTo(min(d/2, 8*time.Second))
		tr.At(tr.Now()+d/2, func() { diskOf(n).SyncTime = time.Millisecond })
		tr.provokeWrite()
	}},
}

// noteEnd notes that a process ends.
func (tr *trial) noteEnd() {
	if tr.isMemory {
		tr.losses++
	}
}

func (tr *trial) crash(n *sim.Node, d time.Duration) {
	tr.noteEnd()
	n.CrashFor(d)
}

func (tr *trial) replaceFile(n *sim.Node, d time.Duration, content []byte) {
	tr.losses++
	n.CrashFor(d)
	fileOf(n).Bytes = content
}

func (tr *trial) changeSides(n *sim.Node, d time.Duration) {
	others := tr.others(n)
	tr.Rand().Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	side := others[:len(others)/2]
	tr.Split(side)
	tr.At(tr.Now()+d*19/20-tr.upTo(min(d/2, 5*time.Second)), func() { tr.Split(append(side, n)) })
}

// provokeWrite makes the holder of a lock drop it.
func (w *world) provokeWrite() {
	if p := w.holders[0].process; p.runs() {
		p.node.Go(func() { p.shards.Drop(0) })
	}
}
