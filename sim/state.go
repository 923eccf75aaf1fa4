package sim

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// AttachReplica attaches a replica to the running process. Use it through hearsay.Attach, in Options.Main: the next
// process starts without state. The error matches hearsay.ErrClosed if the node does not run.
func (n *Node) AttachReplica(r hearsay.Replica) (hearsay.Replica, error) {
	if !n.Running() {
		return nil, n.notRunning()
	}
	return n.machine.Attach(r)
}

// Runtime returns what a library needs of the latest process, as the method of hearsay.Node does.
func (n *Node) Runtime() hearsay.Runtime {
	core := &nodeapi.Runtime{
		Host:             nodeapi.NoHost,
		Rand:             n.Rand(),
		ProbeInterval:    n.config.ProbeInterval,
		IsSeedless:       n.cluster.options.Nodes == 1 && n.Index() == 0,
		IsSimulated:      true,
		SimulatedDataDir: n.config.DataDir,
		SimulatedDisk:    &n.disk,
		Elapsed:          n.node.Elapsed,
		Clocks:           n.node.Clocks,
	}
	if n.machine != nil {
		core.Host = n.machine
	}
	return hearsay.Runtime(core.Seal())
}

// Metadata returns the replica with the roles, labels, health and application version of
// each member. Each process has a new replica, which starts with the values of
// Options.Config.
func (n *Node) Metadata() *hearsay.MetadataReplica { return n.metadata }

// newMetadata returns a replica with the configured roles, labels and version.
func (n *Node) newMetadata() *hearsay.MetadataReplica {
	r, _ := nodecore.NewMetadata(n.config.Roles, n.config.Labels, n.config.AppVersion, n.config.Health) // validateConfig has checked them
	return r
}

// SetHealth publishes the health of the application. The other nodes see it as
// Member.Health and get a MemberHealthChanged event. The error matches hearsay.ErrClosed
// if the node does not run, and hearsay.ErrObserver on an observer.
func (n *Node) SetHealth(health hearsay.Health) error {
	if !n.Running() {
		return n.notRunning()
	}
	return n.machine.SetHealth(health)
}

// SetServiceHealth publishes the health of one service, as the method of hearsay.Node does. It has the errors of SetHealth.
func (n *Node) SetServiceHealth(service string, health hearsay.Health) error {
	if !n.Running() {
		return n.notRunning()
	}
	return n.machine.SetServiceHealth(service, health)
}

func (n *Node) notRunning() error {
	return fmt.Errorf("sim: %v does not run: %w", n, errortext.Cause(n.Err()))
}

// UpdateServices sets and removes services of the running process, as the method of hearsay.Node does. The next process
// begins with those of Options.Config. The error matches hearsay.ErrClosed if the node does not run.
func (n *Node) UpdateServices(changes map[string]string) error {
	if !n.Running() {
		return n.notRunning()
	}
	return n.machine.UpdateServices(changes)
}

// BackUpStateFile copies the state file of the node. restore puts the copy back, as the restore of a disk does. Call restore
// while the node does not run. Its next process then starts with that stale file. Only a node with a Config.DataDir
// or StateFile reads one.
func (n *Node) BackUpStateFile() (restore func()) {
	backup := n.node.File
	return func() {
		n.cluster.apply("restore the state file of "+n.ID(), func() error {
			if n.Running() {
				return errors.New("the node runs, and would overwrite the file: call Crash first")
			}
			n.node.File = backup
			return nil
		})
	}
}
