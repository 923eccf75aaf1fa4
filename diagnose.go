package hearsay

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
)

// Finding is a problem of some nodes, with its remedy. Its method String returns it as one line.
//
//	type Finding struct {
//		Kind    string   // such as "split"; docs/troubleshooting.md lists all kinds
//		Nodes   []string // the IDs of the nodes that have the problem
//		Problem string   // for people; the text may change between versions
//		Remedy  string
//	}
type Finding = diagnosis.Finding

// Diagnosis is the result of [Node.Diagnose].
//
//	type Diagnosis struct {
//		Findings []Finding       // empty if nothing is wrong
//		Examined []string        // the IDs of the members that have given a report
//		Keys     []Key           // their keys and certificates, as transport.Key
//	}
type Diagnosis = diagnosis.Diagnosis

// examination is the state of a node for its findings. Only the goroutine of the protocol uses it.
type examination struct {
	period, tolerance time.Duration
	// dueAt is when the loop must run again.
	dueAt  membership.Instant
	delays diagnosis.Delays
	// connectivity is the last one that the log has.
	connectivity membership.Connectivity
	// report is the last answer to another node, which is used until reportUntil.
	report      []byte
	reportUntil membership.Instant
	// checkup runs, and isDone is closed at its end.
	checkup   *membership.Checkup
	startedAt membership.Instant
	isDone    chan struct{}
}

// Findings returns the problems that this node knows, its own and those of other members. It sends nothing.
// The error matches [ErrClosed] after the end of the node.
func (n *Node) Findings() ([]Finding, error) {
	var facts diagnosis.Facts
	if err := n.do(func(now membership.Instant) error { facts = n.facts(now); return nil }); err != nil {
		return nil, err
	}
	return diagnosis.Find(facts), nil
}

// Diagnose asks all members for their findings, and compares their settings, versions, keys and clocks. That costs two
// datagrams for each member, and takes about three probe intervals if one does not answer.
//
// It returns the cause of ctx if ctx ends first, and [Node.Err] if the node ends.
func (n *Node) Diagnose(ctx context.Context) (Diagnosis, error) {
	var started examination
	if err := n.do(func(now membership.Instant) error {
		if x := &n.examination; x.checkup == nil {
			x.checkup, x.startedAt, x.isDone = n.coordinator.StartCheckup(now), now, make(chan struct{})
		}
		started = n.examination
		return nil
	}); err != nil {
		return Diagnosis{}, err
	}
	select {
	case <-started.isDone:
	case <-n.done:
		return Diagnosis{}, n.err
	case <-ctx.Done():
		return Diagnosis{}, fmt.Errorf("hearsay: not all members have answered yet: %w", context.Cause(ctx))
	}
	answers := slices.Clone(started.checkup.Answers)
	var facts diagnosis.Facts
	var took time.Duration
	if err := n.do(func(now membership.Instant) error {
		if facts, took = n.facts(now), now.Sub(started.startedAt); !n.cfg.Observer {
			answers = append(answers, membership.Answer{ID: n.ID(), Report: diagnosis.Report(facts, n.sharedSettings(), math.MaxInt)})
		}
		return nil
	}); err != nil {
		return Diagnosis{}, err
	}
	return diagnosis.Combine(facts, answers, took), nil
}

// beginExamination prepares a new node for questions.
func (n *Node) beginExamination() {
	condition := n.coordinator.Condition(0)
	x := &n.examination
	x.period, x.tolerance, x.dueAt = condition.ProbeInterval, condition.PauseTolerance, membership.Never
	n.coordinator.AnswerCheckups(func(now membership.Instant, maxBytes int) []byte {
		if now >= x.reportUntil { // so a flood of questions costs little
			x.report, x.reportUntil = diagnosis.Report(n.facts(now), n.sharedSettings(), maxBytes), now.Add(x.period/10)
		}
		return x.report
	})
}

// examine runs after each tick. next is the time of the following one.
func (n *Node) examine(now, next membership.Instant, wall time.Time) {
	x := &n.examination
	if now > x.dueAt {
		x.delays.Note(wall, now.Sub(x.dueAt), x.period, x.tolerance)
	}
	x.dueAt = next
	if x.checkup != nil && x.checkup.IsDone {
		close(x.isDone)
		x.checkup = nil
	}
	if latest := n.coordinator.Connectivity(); latest != x.connectivity && n.cfg.Logger != nil {
		x.connectivity = latest
		for _, f := range diagnosis.Find(n.facts(now)) {
			if f.Kind == diagnosis.CutOff || f.Kind == diagnosis.Split {
				n.logAside(slog.LevelWarn, f.String(), "finding", f.Kind)
			}
		}
	}
}

// facts runs on the goroutine of the protocol.
func (n *Node) facts(now membership.Instant) diagnosis.Facts {
	f := diagnosis.Facts{
		Condition: n.coordinator.Condition(now), View: n.coordinator.View(), Now: time.Now(), Delays: n.examination.delays,
		IsJoining: !n.hasJoined, Seeds: n.latestSeeds, SeedError: n.SeedError(),
	}
	if n.knownPeers == 0 && !n.cfg.Observer {
		f.LastPeers = n.file.Peers
	}
	if p, ok := n.AddressProblem(); ok {
		f.Unreachable = &diagnosis.Address{Advertised: p.Advertised, Observed: p.Observed, SharedWith: p.SharedWith}
	}
	if err := n.file.failure.Load(); err != nil {
		f.StateFileError = *err
	}
	for _, part := range n.transport.Info().ByNetwork() {
		f.Problems = append(f.Problems, part.Problems...)
		for _, key := range part.Keys {
			if key.NodeID == "" || key.NodeID == n.ID() {
				f.Keys = append(f.Keys, key)
			}
		}
	}
	return f
}

// sharedSettings returns the values that should be equal on all members. It runs on the goroutine of the protocol.
func (n *Node) sharedSettings() map[string]string {
	settings := map[string]string{"probe_interval": n.examination.period.String(), "pause_tolerance": n.examination.tolerance.String()}
	if version := moduleVersion(); version != "" && version != "(devel)" {
		settings[diagnosis.SettingVersion] = version
	}
	own, typeID := n.coordinator.OwnState(), state.TypeID("hearsay.v1.PlacementState")
	if own == nil {
		return settings
	}
	for change := range own.All() {
		var entry hearsayv1.PlacementState
		if change.Type != typeID || entry.Unmarshal(change.Value) != nil {
			continue
		}
		for name, p := range entry.Placements {
			if p != nil {
				settings[fmt.Sprintf("placement %q", name)] = fmt.Sprintf("{Shards: %d, Copies: %d, Filter: %q, rule %d}", p.Shards, p.Copies, p.Filter, p.Rule)
			}
		}
	}
	return settings
}

// moduleVersion returns the version of hearsay in this program, if the build has recorded one.
var moduleVersion = sync.OnceValue(func() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range append(info.Deps, &info.Main) {
			if module.Path == reflect.TypeFor[Stats]().PkgPath() && module.Replace == nil {
				return module.Version
			}
		}
	}
	return ""
})
