package app

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// A service reads the agent's settings. This file has the differences: defaults that make a working cluster of one, and the refusal
// of what would lose data or have no effect.
//
// A member is "local" if it has no seeds, and only its own host can reach it. Only a local member gets defaults for its data
// directory and its quorum. On several hosts, the first would put data into a container's temporary files, and the second would let
// each host found a quorum of its own.

const (
	expectKey    = "agent.quorum.expect"
	localDataDir = "data"
	localMetrics = "127.0.0.1:9746"
)

// sharedSettings are the settings of the section agent that a service has too.
var sharedSettings = []string{
	"admin", "admin_group", "read_only", "read_only_group", "max_streams", "metrics", "web", "log", "log_level", "leave_timeout",
	"keep_node_id", "kv", "kv_file", "kv_memory", "kv_ephemeral",
	"quorum.expect", "quorum.dir", "quorum.ephemeral", "quorum.client",
}

// complete is daemon.Kind.Complete.
func complete(c *daemon.Config) error {
	setDefaults(c)
	if !isSet(c, settings.KeepNodeIDKey) {
		c.Agent.Process.KeepsNodeID = hasVoteOrReplicas(c)
	}
	return errors.Join(checkUnusedSettings(c), checkCluster(c), continueLastRun(c))
}

func isSet(c *daemon.Config, key string) bool { return c.SourceOf(key) != "default" }

func hasSeeds(s *config.Settings) bool { return len(s.Node.Seeds) > 0 || s.SeedsFile != "" }

// hasVoteOrReplicas reports whether the member keeps data that belongs to its node ID.
func hasVoteOrReplicas(c *daemon.Config) bool {
	return c.Settings.Node.DataDir != "" && c.Agent.Quorum.IsOn()
}

func isOnLoopback(s *config.Settings) bool {
	return !slices.ContainsFunc(daemon.ListenAddresses(s), func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() })
}

// servesOtherHosts reports whether the address of the HTTP server names an interface beyond loopback. A bare port follows the node.
func servesOtherHosts(s *config.Settings) bool {
	host, _, _ := net.SplitHostPort(s.Node.Services[member.HTTPService])
	ip, _ := netip.ParseAddr(host)
	return host != "" && host != "localhost" && !ip.IsLoopback()
}

func setDefaults(c *daemon.Config) {
	s, own := c.Settings, c.Agent
	if !isSet(c, "agent.kv") {
		own.Store.IsOn = !s.Node.Observer
	}
	if !isSet(c, "agent.leave_timeout") {
		own.Process.LeaveTimeout = member.LeaveTimeout
	}
	// Only one process on a host can have the usual admin socket and the usual port for metrics.
	at := daemon.ListenAddresses(s)[0]
	isFurtherLoopback := at.Addr().IsLoopback() && at.Addr() != netip.AddrFrom4([4]byte{127, 0, 0, 1})
	hasUsualAddress := at.Port() == config.DefaultPort && !isFurtherLoopback
	if !hasUsualAddress {
		c.Options.AdminSocket = adminaddr.SocketFor(at)
	}
	if hasSeeds(s) || !isOnLoopback(s) || servesOtherHosts(s) {
		return
	}
	s.Node.DataDir = cmp.Or(s.Node.DataDir, localDataDir)
	if !isSet(c, expectKey) && !own.Quorum.Client {
		own.Quorum.Expect = 1
	}
	if !isSet(c, "agent.metrics") && hasUsualAddress {
		own.Process.Metrics = localMetrics
	}
}

// checkUnusedSettings refuses the settings that would have no effect.
func checkUnusedSettings(c *daemon.Config) (err error) {
	for _, v := range c.Settings.Values() {
		name, isOfAgent := strings.CutPrefix(v.Key, "agent.")
		if !isOfAgent || v.Source == "default" {
			continue
		}
		if !slices.Contains(sharedSettings, name) {
			err = errors.Join(err, fmt.Errorf("%s: %s is only for the agent, and this program would ignore it: remove it", v.Source, v.Key))
		}
		if strings.HasPrefix(name, "log") && c.Options.Logger != nil {
			err = errors.Join(err, fmt.Errorf("%s: %s has no effect, because this program has its own logger: remove it", v.Source, v.Key))
		}
	}
	return err
}

// checkCluster refuses the settings with which a cluster would split, or lose its data.
func checkCluster(c *daemon.Config) error {
	s, q := c.Settings, c.Agent.Quorum
	var problems []error
	lacksSize := !q.IsOn() && !isSet(c, expectKey) && !s.Node.Observer
	if lacksSize && hasSeeds(s) {
		problems = append(problems, errors.New(expectKey+" is missing: give all members their usual number, as with -expect 3"))
	} else if lacksSize {
		problems = append(problems, errors.New(expectKey+" is missing, which a member that listens or serves HTTP beyond loopback needs: "+
			"give -expect 1 if it is the only one, or the usual number of members, as with -expect 3"))
	}
	if q.Expect == 1 && hasSeeds(s) {
		problems = append(problems, errors.New(expectKey+" is 1, so each member could found a quorum of its own, and maps would have "+
			"one replica: give all members their usual number, as with -expect 3, or remove the seeds"))
	}
	needsDataDir := lacksSize || q.Expect > 0
	if needsDataDir && s.Node.DataDir == "" {
		problems = append(problems, errors.New("data_dir is missing, which a member needs that has seeds, or listens or serves HTTP "+
			"beyond loopback: give each member a directory that outlasts a restart; "+
			"one that has run without arguments keeps its data with -data-dir "+localDataDir))
	}
	if seed := daemon.RemoteSeed(s); seed != "" && isOnLoopback(s) {
		problems = append(problems, fmt.Errorf("the seed %s is on another host, but this member listens only on loopback: give -listen :%d, "+
			"and for UDP -key FILE, with the same key file on all members", seed, daemon.ListenAddresses(s)[0].Port()))
	}
	return errors.Join(problems...)
}

// checkLeftBehind refuses to start a member with the empty directory dir, while its data is where it has run without arguments.
// That happens easily, because a relative data_dir counts from the configuration file.
func checkLeftBehind(c *daemon.Config, dir string) error {
	local, ok := daemon.ReadLastRun(filepath.Join(localDataDir, daemon.StateFileName))
	isSameMember := ok && local.NodeID == c.Settings.Node.NodeID && local.Cluster == c.Settings.Node.Cluster
	if !isSameMember || !hasSeeds(c.Settings) || c.Settings.Node.StateFile != "" {
		return nil
	}
	return c.HostProblem(fmt.Errorf("the directory %s is new, but the member %q has its data in ./%s: to keep that, give -data-dir %[3]s "+
		"or move it; for a further member, give another ID, as with -id n2", dir, local.NodeID, localDataDir), "data_dir")
}

// continueLastRun keeps the member the one that has written its data directory, and refuses the defaults that would cut it off from
// its data or its cluster.
func continueLastRun(c *daemon.Config) error {
	err := c.KeepNodeID()
	if err != nil || !hasVoteOrReplicas(c) {
		return err
	}
	dir := c.Settings.Expand(c.Settings.Node.DataDir)
	last, ok := c.LastRun()
	if !ok {
		return checkLeftBehind(c, dir)
	}
	isAloneByDefault := c.Agent.Quorum.Expect == 1 && !isSet(c, expectKey)
	if isAloneByDefault && len(last.Peers) > 0 {
		return c.HostProblem(fmt.Errorf("the directory %s belongs to a cluster with other members: start with that cluster's settings, "+
			"or give another -data-dir to start afresh; only if this member has always been the only one with data, give -expect 1", dir), expectKey, "data_dir")
	}
	return nil
}
