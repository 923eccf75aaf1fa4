package daemon

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Kind is what differs between the agent and a program of package app.
type Kind struct {
	// Name is the subject of lines in the log, as in "agent started".
	Name string
	// AlreadyRunning is the error, with its remedy, for an admin address that is in use.
	AlreadyRunning string
	// Parts start in their order. Every daemon also has the admin API, the server for metrics and the web UI.
	Parts []Part
	// Complete may be nil. It fills in the kind's own defaults, and refuses what the kind cannot run. The configuration has
	// neither Node nor Files yet.
	Complete func(c *Config) error
}

// Daemon is one run of a node with its parts, or one check of their configuration.
type Daemon struct {
	Options
	log   *slog.Logger
	level slog.LevelVar
	// isJSON is the format of the log.
	isJSON        atomic.Bool
	logConfigured sync.Once
	// ownPorts are those of the running agent, if a reload makes the check or the check has found it. Otherwise they are unknown.
	ownPorts []uint16
	// mayRunElsewhere is set if a check may be for another host or user.
	mayRunElsewhere bool
	// looksForRunning is set for -check.
	looksForRunning bool

	kind    Kind
	access  accessPart
	metrics metricsPart
	web     webPart
	// parts has the parts of the kind and the three above.
	parts []Part
}

// New returns a daemon for one call of Run, Check or CheckRestart.
func New(o Options, kind Kind) *Daemon {
	a := &Daemon{Options: o, kind: kind}
	a.access.alreadyRunning = kind.AlreadyRunning
	a.parts = slices.Concat([]Part{&a.access}, kind.Parts, []Part{&a.metrics, &a.web})
	a.openLog()
	return a
}

// Run runs the daemon until its node has ended. When ctx ends, the node drains and leaves. The result is nil if it has
// left without a loss.
func (a *Daemon) Run(ctx context.Context) error { return a.closeLog(a.run(ctx)) }

func (a *Daemon) run(ctx context.Context) error {
	cfg, err := a.prepare(a.log)
	if err != nil {
		return InvalidConfig(err)
	}
	// Listen before the node starts: if the address is in use, the same node is probably running.
	closeListeners, err := listen(ctx, a.Host, cfg.Servers)
	defer closeListeners()
	if err != nil {
		return err
	}
	node, err := a.startNode(ctx, cfg)
	if err != nil {
		return err
	}
	defer node.Close()
	r := &Running{
		Node: node, Log: a.log, AdminAddress: admin.Address(a.access.listener), Dial: a.Host.Dial,
		ProgramGrace: cfg.Agent.Programs.Grace, name: a.kind.Name,
	}
	own := cfg.profile()
	own.WebLink = a.web.secretURL()
	r.profile.Store(own)
	r.Admin = &admin.Config{Logger: a.log, LogLevel: &a.level, LeaveTimeout: cfg.Agent.Process.LeaveTimeout}
	if a.Logger != nil {
		r.Admin.LogLevel = nil // the program's logger has its own level
	}
	stopping.Delegate(node, func(timeout time.Duration) error { return r.stop(errLeaveRequested, timeout) })
	defer r.closeParts(r.Admin.LeaveTimeout / 2)
	running, endParts := context.WithCancel(context.WithoutCancel(ctx))
	go func() { <-node.Done(); endParts() }()
	defer endParts()
	if err := r.startParts(running, a.parts); err != nil {
		_ = r.stop(err, r.Admin.LeaveTimeout) // otherwise the members would take the end for a crash
		return err
	}
	a.log.Info(a.kind.Name+" started", "node", node.ID(), "address", node.LocalAddr(), "admin", r.AdminAddress,
		"metrics", a.metrics.boundAddress(), "version", a.Version, "commit", a.Commit, "wire", transport.MaxWireVersion)
	for _, part := range a.parts {
		if part, ok := part.(announcingPart); ok {
			part.Announce(a.log)
		}
	}
	a.notifyStarted(ctx)
	return r.serveUntilEnd(ctx, cfg.Servers)
}

func (a *Daemon) startNode(ctx context.Context, cfg *Config) (*hearsay.Node, error) {
	node, err := a.Host.Start(ctx, *cfg.Node)
	if errors.Is(err, hearsay.ErrWrongStateFile) {
		return nil, InvalidConfig(err)
	}
	return node, err
}
