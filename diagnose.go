package hearsay

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Finding is a problem of some nodes, with its remedy. Its method String returns it as one line.
//
//	type Finding struct {
//		Kind    string   // such as "split"; docs/reference/findings.md lists all but those of libraries
//		Nodes   []string // the IDs of the nodes that have the problem, or suffer from it
//		Problem string   // for people; the text may change between versions
//		Remedy  string
//		Subject Subject  // what it is about; a library may leave it out if that is its node
//		Case    string   // tells apart some findings of one kind
//		Cause   *Cause   // nil unless it follows from another finding
//	}
type Finding = diagnosis.Finding

// Subject is what a [Finding] is about.
//
//	type Subject struct {
//		Type    string   // "member", "service", "map", "job", "lock", "quorum", "cluster", or a word of a library
//		Names   []string // of the services, maps, jobs or locks
//		Members []string // the IDs of the members at fault, as far as they are known
//	}
type Subject = diagnosis.Subject

// Cause names the [Finding] from which another one follows.
//
//	type Cause struct {
//		Kind    string
//		Subject Subject
//	}
type Cause = diagnosis.Cause

// Diagnosis is the result of [Node.Diagnose].
//
//	type Diagnosis struct {
//		Findings []Finding       // empty if nothing is wrong
//		Examined []string        // the IDs of the members that have given a report
//		Keys     []Key           // their keys and certificates, as transport.Key
//	}
type Diagnosis = diagnosis.Diagnosis

// Report is what a library tells the operators of a node, with [Node.Report].
//
//	type Report struct {
//		Findings []Finding          // the current problems; one without Nodes is about this node
//		Settings map[string]string  // values that must be equal on all members, by a name that no other library uses
//		Gauges   map[string]float64 // the metric hearsay_library_value, by name
//		Counters map[string]float64 // the metric hearsay_library_events_total, by name
//	}
type Report = nodecore.Report

// Report replaces what a library has reported, and does not wait. An empty report removes it. The findings appear in
// [Node.Findings], [Node.Diagnose] compares each setting between the members that report it, and [Node.Stats] has the
// metrics. A metric is left out if it is not a finite number, or if its name is not UTF-8.
func (n *Node) Report(library string, report Report) { n.core.Report(library, report) }

// Findings returns the problems that this node knows, its own and those of other members. It sends nothing.
// The error matches [ErrClosed] after the node has stopped.
func (n *Node) Findings() ([]Finding, error) {
	var facts diagnosis.Facts
	if err := n.do(func(now membership.Instant) error { facts = n.core.Facts(now); return nil }); err != nil {
		return nil, err
	}
	return diagnosis.Find(facts), nil
}

// Diagnose asks all members for their findings, and compares their settings, versions, keys and clocks. That costs two
// datagrams for each member, or more for a long report, and takes about three probe intervals if one does not answer. While the
// quorum elects a leader, or a member still misses one that has answered, it asks again for up to ten probe intervals.
//
// It returns the cause of ctx if ctx is done first, and [Node.Err] if the node stops.
func (n *Node) Diagnose(ctx context.Context) (Diagnosis, error) { return n.core.Diagnose(ctx) }
