package eventlog

import (
	"context"
	"iter"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Node is what the log needs of a node.
type Node struct {
	Logger        *slog.Logger
	ProbeInterval time.Duration
	View          func() *membership.View
	// ExplainsSilence reports whether the log already has the reason why a seed does not answer.
	ExplainsSilence func(seed netip.AddrPort) bool
}

// Write logs the events until they end. It calls received before it handles each one.
func Write(node Node, events iter.Seq[membership.Event], received func()) {
	log, view := node.Logger, new(membership.View)
	summary := summaryLog{log: log, interval: summaryPeriods * node.ProbeInterval}
	defer summary.flush()
	unhealthy := unhealthyLog{node: node}
	defer unhealthy.stop()
	isLarge := false
	for event := range events {
		received()
		if silent, ok := event.(membership.SeedUnresponsive); ok && node.ExplainsSilence(silent.Address) {
			continue // the log has the reason already
		}
		if change, ok := event.(membership.MemberStatusChanged); ok && change.Member.Reaped {
			continue // a new process has learned of an old death
		}
		if update, ok := event.(membership.TopologyUpdated); ok {
			view = update.View
		}
		if change, ok := event.(membership.MemberHealthChanged); ok {
			unhealthy.note(change.Member)
		}
		// After a mass failure, few members are live. Those that it has hit count, too.
		isLarge = isLarge && summary.isOpen() || max(view.Len(), node.View().Len()) > maxLoggedMembers
		if isLarge && summary.add(view, event) {
			continue
		}
		logEvent(log, view, event)
	}
}

func logEvent(log *slog.Logger, view *membership.View, event membership.Event) {
	switch e := event.(type) {
	case membership.MemberStatusChanged:
		logStatus(log, statusLevel(e.Member.Status), view, e)
	case membership.MemberHealthChanged:
		logHealth(log, healthLevel(e.Member.Health), e)
	case membership.SeedUnresponsive:
		if id, ok := leftFrom(view, e.Address); ok {
			log.Info("seed has left the cluster, retrying", "member", id, "address", e.Address)
			return
		}
		log.Warn("seed not responding, retrying; check its address and firewall, "+
			"and compare transport, cluster name and keys; the seed logs a difference, except between TCP and another transport", "address", e.Address)
	case membership.SeedBusy:
		log.Info("seed busy: many nodes join at once, and are sent to other members; their joins can take some seconds")
	case membership.Isolated:
		if e.Recovered {
			log.Info("node no longer isolated: a member answers again")
		} else {
			log.Warn("node isolated: no other member answers; check the network of this host", "finding", diagnosis.CutOff)
		}
	case membership.MajorityLost:
		if e.Recovered {
			log.Info("node sees at least half of the members again", "live", e.Live, "known", e.Known)
		} else {
			log.Warn("node sees fewer than half of the members; check the network for a partition", "live", e.Live, "known", e.Known,
				"finding", diagnosis.Split)
		}
	case membership.ReturnDelayed:
		log.Warn("declared dead by other members after a silence, return delayed; if this repeats, check the link and the CPU of this host",
			"until", e.Until.Format(time.RFC3339), "finding", diagnosis.Returning)
	case membership.Returned:
		log.Warn("other members declared this node dead"+absences[e.Reason]+"; it has returned", "out", e.Out.Round(time.Millisecond).String())
	case nodecore.AddressUnreachable:
		if e.Recovered {
			log.Info("other members reach this node again", "advertised", e.Advertised)
		} else {
			kind := diagnosis.Unreachable
			if e.SharedWith != "" {
				kind = diagnosis.SharedAddress
				log = log.With("shared_with", e.SharedWith)
			}
			log.Warn("other members do not reach this node at the address that it advertises, and show it as dead; "+
				"set advertise to an address at which they reach it, or open its port in the firewall",
				"advertised", e.Advertised, "observed", e.Observed, "finding", kind)
		}
	case membership.FallbackRouteUsed:
		if e.Recovered {
			log.Info("member reachable on the preferred network again", "member", e.Member, "network", e.Network)
		} else {
			log.Warn("member not reachable on the preferred network, fallback route used; check its firewall",
				"member", e.Member, "network", e.Network, "fallback", e.Fallback, "finding", diagnosis.FallbackRoute)
		}
	case membership.StateMemoryExceeded:
		log.Warn("state of the other members exceeds the memory limit and is incomplete here; raise Config.StateMemory (state_memory)",
			"limit", e.Limit)
	case membership.Evicted:
		log.Warn("removed by another node, rejoining with a new generation", "old", e.Old.String(), "new", e.New.String())
	case membership.Superseded:
		log.Error("another process uses this node ID, stopping", "generation", e.Generation.String(), "address", e.Address,
			"finding", diagnosis.DuplicateID)
	case gossiper.Lagged:
		log.Warn("events missed because the log is too slow", "count", e.Missed)
	case gossiper.SendFailed:
		log.Debug("envelope not sent", "target", e.Target, "error", e.Err)
	case membership.TopologyUpdated:
		log.Debug("topology updated", "version", e.View.Version, "live", e.View.Len(), "hash", e.View.Hash)
	}
}

// absences continues "declared this node dead" with the cause.
var absences = map[membership.Absence]string{
	membership.AbsencePause: " while it did not run", membership.AbsenceSilence: " while no member answered it", membership.AbsenceUnreachable: ", because none reached its address",
	membership.AbsenceUnnoticed:  ", and it has not noticed why: its host was suspended, or some members did not reach it",
	membership.AbsencePacketLoss: " while its link lost most packets",
}

// leftFrom returns the member that had an address, if it has left as planned, and none has crashed there.
func leftFrom(view *membership.View, address netip.AddrPort) (id string, ok bool) {
	for m := range view.Gone() {
		if slices.ContainsFunc(m.Endpoints, func(e membership.Endpoint) bool { return e.Address == address }) {
			if m.Status != membership.StatusRemoved {
				return "", false
			}
			id = m.ID
		}
	}
	return id, id != ""
}

// healthLevel is no warning for HealthUnhealthy, with which each planned stop begins. unhealthyLog warns if it lasts.
func healthLevel(h membership.Health) slog.Level {
	if h == membership.HealthDegraded {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

func logHealth(log *slog.Logger, level slog.Level, e membership.MemberHealthChanged) {
	log.Log(context.Background(), level, "member health changed", "member", e.Member.ID,
		"from", e.From.String(), "to", e.Member.Health.String())
}

func statusLevel(s membership.Status) slog.Level {
	switch {
	case isFault(s):
		return slog.LevelWarn
	case s == membership.StatusUnknown:
		return slog.LevelDebug // forgotten long after it died or left
	}
	return slog.LevelInfo
}

func logStatus(log *slog.Logger, level slog.Level, view *membership.View, e membership.MemberStatusChanged) {
	if len(e.Member.Accusers) > 0 {
		log = log.With("accusers", e.Member.Accusers, "evidence", e.Member.Evidence)
	} else if e.Member.Unreachable { // by this node's own probe, of which it has made no accusation yet
		log = log.With("accusers", []string{view.Self}, "evidence", e.Member.Evidence)
	}
	if e.Member.Evidence == membership.EvidenceOtherNode {
		log = log.With("addresses", e.Member.Endpoints, "shared_with", view.SharesAddress(e.Member))
	}
	args := []any{
		"member", e.Member.ID, "from", e.From.String(), "to", e.Member.Status.String(), "generation", e.Member.Generation.String(),
	}
	switch {
	case e.Member.Returning:
		args = append(args, "finding", diagnosis.Returning)
	case e.Member.Status == membership.StatusSuspect:
		args = append(args, "finding", diagnosis.Suspect)
	case e.Member.Status == membership.StatusDead:
		args = append(args, "finding", diagnosis.Dead)
	}
	log.Log(context.Background(), level, "member status changed", args...)
}
