package agent

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/transport"
)

// agent is one run of an agent, or one check of its configuration.
type agent struct {
	Options
	log   *slog.Logger
	level slog.LevelVar
	// isJSON is the format of the log.
	isJSON        atomic.Bool
	logConfigured sync.Once
	// ownPorts are those of the running agent, if a reload makes the check. Otherwise they are unknown.
	ownPorts []uint16
	// mayRunElsewhere is set if a check may be for another host or user.
	mayRunElsewhere bool

	memory      memoryPart
	kv          storePart
	service     servicePart
	handlers    handlersPart
	quorum      quorumPart
	placements  placementsPart
	hooks       hooksPart
	keyHooks    keyHooksPart
	subscribers subscribersPart
	access      accessPart
	dns         dnsPart
	metrics     metricsPart
	web         webPart
}

func newAgent(o Options) *agent {
	a := &agent{Options: o}
	a.dns.service, a.hooks.service = &a.service, &a.service
	a.openLog()
	return a
}

// Run runs an agent until its node has ended. When ctx ends, the agent drains and leaves. The result is nil if the node has
// left without a loss.
func Run(ctx context.Context, o Options) error {
	a := newAgent(o)
	return a.closeLog(a.run(ctx))
}

func (a *agent) run(ctx context.Context) error {
	hangUps, release := a.Host.CatchHangUps() // one during the start must not end the agent
	defer release()
	cfg, err := a.prepare(a.log)
	if err != nil {
		return invalidConfig(err)
	}
	// Listen before the node starts: if the address is in use, the same node is probably running.
	closeListeners, err := listen(ctx, a.Host, cfg.servers)
	defer closeListeners()
	if err != nil {
		return err
	}
	node, err := a.startNode(ctx, cfg)
	if err != nil {
		return err
	}
	defer node.Close()
	r := &runningAgent{node: node, log: a.log, adminAddress: admin.Address(a.access.listener), dial: a.Host.Dial, programGrace: cfg.agent.Programs.Grace}
	r.admin = &admin.Config{Logger: a.log, LogLevel: &a.level, LeaveTimeout: cfg.agent.Process.LeaveTimeout}
	defer r.closeParts(r.admin.LeaveTimeout / 2)
	running, endParts := context.WithCancel(context.WithoutCancel(ctx))
	go func() { <-node.Done(); endParts() }()
	defer endParts()
	if err := r.startParts(running, a.parts()); err != nil {
		_ = r.stop(err, r.admin.LeaveTimeout) // otherwise the members would take the end for a crash
		return err
	}
	values := cfg.settings.Values()
	reloads := &reloader{agent: a, running: r, first: values, last: values, ports: cfg.ports()}
	r.admin.Agent = servedAgent{a.service.publisher, a.service.monitor, reloads, r}
	go reloads.follow(hangUps)
	a.log.Info("agent started", "node", node.ID(), "address", node.LocalAddr(), "admin", r.adminAddress,
		"metrics", a.metrics.boundAddress(), "version", a.Version, "commit", a.Commit, "wire", transport.MaxWireVersion)
	for _, part := range a.parts() {
		if part, ok := part.(announcingPart); ok {
			part.announce(a.log)
		}
	}
	a.notifyStarted(ctx)
	return r.serveUntilEnd(ctx, cfg.servers)
}

func (a *agent) startNode(ctx context.Context, cfg *agentConfig) (*hearsay.Node, error) {
	for _, part := range a.parts() {
		if early, ok := part.(earlyPart); ok {
			if err := early.beforeStart(ctx, cfg); err != nil {
				return nil, err
			}
		}
	}
	node, err := a.Host.Start(ctx, *cfg.node)
	if errors.Is(err, hearsay.ErrWrongStateFile) {
		return nil, invalidConfig(err)
	}
	return node, err
}
