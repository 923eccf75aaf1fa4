// Package system describes the actor system of a node to the other members, in a label.
package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"github.com/hearsay-gossip/hearsay"
)

// Label is the name of the label. It is one label, so that no member sees only a part of it.
const Label = "protoactor"

// format is the version of the label. Readers ignore fields that they do not know, so only a change that they would
// misread needs a new one.
const format = 1

// System is an actor system.
type System struct {
	Format int `json:"format"`
	// Cluster is the name of the cluster of actors. One cluster of hearsay can have several.
	Cluster string `json:"cluster"`
	ID      string `json:"id"`
	// Address is the host and port of the remote, as the system itself writes them.
	Address string   `json:"address"`
	Kinds   []string `json:"kinds"`
}

// Member returns the system as a member with an ID.
func (s System) Member(id string) *cluster.Member {
	colon := strings.LastIndexByte(s.Address, ':')
	port, _ := strconv.ParseUint(s.Address[colon+1:], 10, 16) // Of and Publish have checked it
	// An IPv6 host keeps its brackets, because Member.Address adds none.
	return &cluster.Member{Id: id, Host: s.Address[:colon], Port: int32(port), Kinds: s.Kinds}
}

// ErrFormat means that a member has a label that this version cannot read.
var ErrFormat = errors.New("another version of the module protoactor")

// Of returns the system in the metadata of a member. ok is false if it has none, or one of another cluster.
func Of(metadata *hearsay.Metadata, clusterName string) (s System, ok bool, err error) {
	text, hasLabel := metadata.Labels[Label]
	if !hasLabel {
		return s, false, nil
	}
	err = json.Unmarshal([]byte(text), &s) // it reads what it can of another format
	switch {
	case s.Cluster != "" && s.Cluster != clusterName:
		return s, false, nil
	case s.Format > format:
		return s, false, fmt.Errorf("%w, with format %d of the label instead of %d: upgrade the module here", ErrFormat, s.Format, format)
	case err == nil && (s.Format != format || s.Cluster == "" || s.ID == ""):
		err = errors.New("format, cluster or ID is missing")
	case err == nil:
		_, err = hostOf(s.Address)
	}
	if err != nil {
		return s, false, fmt.Errorf("the label %q is not from this module (%w): remove it there, with \"hearsay state unset labels.%[1]s\"", Label, err)
	}
	return s, true, nil
}

func hostOf(address string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", err
	}
	if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 || strconv.FormatUint(number, 10) != port {
		return "", fmt.Errorf("address %s: the port is not a number from 1 to 65535", address)
	}
	return host, nil
}

// joinTimeout is how long Join waits.
const joinTimeout = 30 * time.Second

// Join waits until a node has joined, and its view has been current.
// A member that saw only itself would activate all actors. It fails if a member
// has a newer format, because the two would place actors differently.
func Join(node *hearsay.Node, clusterName string) error {
	ctx, cancel := context.WithTimeout(context.Background(), joinTimeout)
	defer cancel()
	if err := node.WaitJoined(ctx); errors.Is(err, context.DeadlineExceeded) {
		cause := "check its seeds"
		if findings, _ := node.Findings(); len(findings) > 0 { // an error means that there are none
			cause = findings[0].String()
		}
		return fmt.Errorf("the node has not joined within %v; to wait longer, call Node.WaitJoined first: %s", joinTimeout, cause)
	} else if err != nil {
		return err
	}
	if err := waitCurrent(node); err != nil {
		return err
	}
	for id, metadata := range node.Metadata().All() {
		if _, _, err := Of(metadata, clusterName); errors.Is(err, ErrFormat) {
			return fmt.Errorf("member %s has %w", id, err)
		}
	}
	return nil
}

// currentPeriods is the least number of probe intervals for which Join waits for the view. A new cluster needs a few.
const currentPeriods = 10

// waitCurrent waits until the view of a node is no longer pending.
func waitCurrent(node *hearsay.Node) error {
	timeout := max(joinTimeout, currentPeriods*hearsay.RuntimeOf(node).ProbeInterval())
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for view := range node.Views(ctx) {
		if view.Freshness != hearsay.FreshnessPending {
			return nil
		}
	}
	findings, err := node.Findings()
	if err != nil {
		return err
	}
	problems := []error{fmt.Errorf("the view of the node is not current after %v; to wait longer, read the first of hearsay.Rosters before", timeout)}
	for _, finding := range findings {
		problems = append(problems, errors.New(finding.String()))
	}
	return errors.Join(problems...)
}

// Publish publishes the system of a node that has joined, unless the node has one, or the others cannot reach it. The
// system must listen already.
func Publish(node *hearsay.Node, s System) error {
	if node.Observer() {
		return errors.New("the node is an observer, which cannot have actors: call StartClient, or start the node without Observer")
	}
	if s.Cluster == "" {
		return errors.New("the cluster of actors has no name: give one, the same on all members")
	}
	if err := checkAddress(node, s.Address); err != nil {
		return err
	}
	s.Format, s.Kinds = format, slices.Sorted(slices.Values(s.Kinds))
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	var other string
	var isTaken bool
	err = node.Metadata().Update(func(m *hearsay.Metadata) {
		other, isTaken = m.Labels[Label]
		if isTaken {
			return
		}
		if m.Labels == nil {
			m.Labels = make(map[string]string)
		}
		m.Labels[Label] = string(text)
	})
	if isTaken {
		return fmt.Errorf("node %s has an actor system already (%s): shut that one down, or start a node for each", node.ID(), other)
	}
	return err
}

// Withdraw removes the system that Publish has published. A node that has ended has none.
func Withdraw(node *hearsay.Node) error {
	if err := node.Metadata().RemoveLabelsEntry(Label); !errors.Is(err, hearsay.ErrClosed) {
		return err
	}
	return nil
}

// checkAddress returns an error if other members cannot connect to an address of this node.
func checkAddress(node *hearsay.Node, address string) error {
	self, _ := node.View().Get(node.ID())
	own, isLocal := "HOST", true
	for _, e := range self.Endpoints {
		if e.Network != "memory" {
			own, isLocal = e.Address.Addr().String(), isLocal && e.Address.Addr().IsLoopback()
		}
	}
	host, err := hostOf(address)
	if err != nil {
		return fmt.Errorf("%w: write remote.WithAdvertisedHost(%q), with the port of the remote", err, net.JoinHostPort(own, "8080"))
	}
	ip, _ := netip.ParseAddr(host)
	if host == "" || ip.IsUnspecified() || !isLocal && (ip.IsLoopback() || strings.EqualFold(host, "localhost")) {
		_, port, _ := net.SplitHostPort(address)
		return fmt.Errorf("other hosts cannot reach the actor system at %s: listen on 0.0.0.0, and add remote.WithAdvertisedHost(%q)",
			address, net.JoinHostPort(own, port))
	}
	return askToConnect(node, address)
}
