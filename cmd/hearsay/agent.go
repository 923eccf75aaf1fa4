package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/internal/logqueue"
	"github.com/hearsay-gossip/hearsay/transport"
)

// agent contains the host and the flags of "hearsay agent".
type agent struct {
	host host
	file string
	// settings override the file, in the order of the command line.
	settings     []string
	names        settingNames
	seeds        []string
	address      string
	metrics      string
	web          string
	logFormat    string
	logLevel     slog.LevelVar
	leaveTimeout time.Duration
	isCheck      bool
	isStrict     bool

	kv          storePart
	service     servicePart
	handlers    handlersPart
	quorum      quorumPart
	placements  placementsPart
	hooks       hooksPart
	subscribers subscribersPart
	access      accessPart
}

func agentCommand(h host) *cobra.Command {
	a := agent{host: h}
	c := &cobra.Command{
		Use:   "agent",
		Short: "Run a node as a standalone process",
		Long: `Runs a cluster member in its own process, for services that do not embed the Go library.

By default, the node ID is the host name and only nodes on this host can join. To accept other
hosts on port 7946, create a key file with "hearsay keygen -file FILE", copy it to every node
and pass it with -key. Alternatively, -insecure accepts other hosts without encryption.
Where UDP is blocked, use -set transport=tcp with certificates from "hearsay cert".

With -data-dir, the agent remembers its peers and any changes made at run time across restarts.
With -health-check, the member is unhealthy until every check has passed, and whenever one
fails.

With -kv, the agent replicates cluster state for "hearsay kv" and the admin API, and becomes
ready once it has loaded the state from its peers. Add -data-dir so that the state survives a
shutdown of the whole cluster.

With -expect and -data-dir, the agent takes part in the quorum, which decides who holds a shard or
a lock of "hearsay lock". Give the same number on all agents that may vote.

SIGHUP or "hearsay reload" reloads the services, labels, roles, health checks and event handlers
from the configuration. Key and certificate files are reloaded automatically when they change.

The agent logs to standard error. On SIGINT, SIGTERM or "hearsay leave", it drains, hands over
its shards and cluster state, leaves the cluster and exits. A second signal terminates it
immediately, unless it arrives within a second of the first.

Exit codes:
  0   The node left the cluster
  1   Startup or runtime failure, unconfirmed leave, or possible loss of writes
  2   Invalid command line, or the agent crashed
  3   Another process uses the node ID; do not restart the agent
  78  Invalid configuration; correct it before restarting the agent

The exit code is the same whether the agent is stopped by "hearsay leave" or by SIGTERM.`,
		Example: `  hearsay agent
  hearsay agent -join seed-1.example.com -key /etc/hearsay/keys
  hearsay agent -config node.yaml -kv -data-dir /var/lib/hearsay
  hearsay agent -config node.yaml -expect 3 -data-dir /var/lib/hearsay
  hearsay agent -set services=http=8080 -health-check web=http://127.0.0.1:8080/health
  hearsay agent -config node.yaml -check -strict
  hearsay agent -config node.yaml -metrics :9746 -web 127.0.0.1:9747`,
		RunE: func(c *cobra.Command, _ []string) error { return a.start(c) },
	}
	a.register(c.Flags())
	return c
}

func (a *agent) register(set *pflag.FlagSet) {
	a.names.shorthands = make(map[string]string)
	flags := agentFlags{set, &a.settings, &a.names}
	flags.define("join", "seeds", "seed node to join, as `host` or host:port (repeatable)", addSeeds(&a.seeds))
	flags.define("key", "udp.key_file", "accept other hosts, and encrypt traffic with the keys in this `file`", func(name string) error {
		path, err := filepath.Abs(name) // settings are relative to the configuration file
		a.settings = append(a.settings, "udp.key_file="+path, "udp.insecure=false")
		return err
	})
	flags.BoolFunc("insecure", "accept other hosts without encryption; any host that can reach the port can join",
		flags.shorthand("insecure", "udp.insecure", func(value string) error {
			a.settings = append(a.settings, "udp.insecure="+value)
			return nil
		}))
	flags.setting("id", "node_id", "unique `ID` of the node (default: the host name)")
	flags.setting("listen", "udp.listen", "`address` to bind for UDP, and by default for TCP, such as 10.0.0.1:7946, or :7946 for all interfaces")
	flags.StringVar(&a.file, "config", "", "YAML configuration `file`; environment variables and other flags override it")
	flags.Func("set", "override any setting, as `key=value`, such as zone=eu-1 (repeatable)", func(pair string) error {
		key, _, _ := strings.Cut(pair, "=")
		a.names.record(key, "-set "+key)
		a.settings = append(a.settings, pair)
		return nil
	})
	flags.StringVar(&a.address, "admin", "", adminHelp)
	flags.StringVar(&a.metrics, "metrics", "", "serve /metrics, /healthz and /readyz to other hosts at this `address`, such as :9746")
	flags.StringVar(&a.web, "web", "", "serve the web UI at this loopback `address`, such as "+pageAddress)
	flags.file("data-dir", "data_dir", "store the agent's files in this `directory`, creating it if necessary")
	for _, part := range a.parts() {
		part.register(flags)
	}
	flags.BoolVar(&a.isCheck, "check", false, "validate the configuration and the files it refers to, print each setting with its source, and exit without starting a node")
	flags.BoolVar(&a.isStrict, "strict", false, "with -check, treat warnings as errors (exit code 78)")
	flags.StringVar(&a.logFormat, "log", "text", "log `format`: text or json")
	flags.Func("log-level", "minimum `level` to log: debug, info, warn or error (default info)", func(text string) error {
		level, err := parseLevel(text)
		a.logLevel.Set(level)
		return err
	})
	durationVar(set, &a.leaveTimeout, "leave-timeout", admin.DefaultLeaveTimeout, "maximum `time` to drain and leave the cluster")
}

// check checks the flags, and sets the default of -admin.
func (a *agent) check() (err error) {
	if a.logFormat = strings.ToLower(a.logFormat); a.logFormat != "text" && a.logFormat != "json" {
		return usagef("-log %q: give text or json", a.logFormat)
	}
	if a.leaveTimeout <= 0 || a.leaveTimeout > admin.MaxLeaveTimeout {
		return usagef("-leave-timeout %v: give a duration above 0 and up to %v", a.leaveTimeout, admin.MaxLeaveTimeout)
	}
	if a.isStrict && !a.isCheck {
		return usagef("-strict requires -check")
	}
	if err := a.kv.checkFlags(); err != nil {
		return err
	}
	if a.web != "" {
		if err := checkPageAddress(a.web); err != nil {
			return err
		}
	}
	// The folder of the default is made at the start.
	if a.address = cmp.Or(a.address, os.Getenv(adminVariable)); !a.isCheck {
		a.address, err = adminAddress(a.address, true)
	}
	if err != nil || a.metrics == "" {
		return err
	}
	a.metrics = strings.TrimPrefix(a.metrics, "*")
	_, port, err := net.SplitHostPort(a.metrics)
	if _, notNumber := strconv.ParseUint(port, 10, 16); err != nil || notNumber != nil {
		return usagef("-metrics %q: give an address with its port, such as :9746", a.metrics)
	}
	if port != "0" && strings.HasPrefix(a.address, "tcp://") && strings.HasSuffix(a.address, ":"+port) {
		return usagef("-metrics and -admin have the same port %s: give another one, because other hosts must not reach the admin API", port)
	}
	return nil
}

// load reads the file, the environment and the flags, and then further settings.
func (a *agent) load(further ...string) (*config.Settings, *settings.Agent, error) {
	flags := slices.Clone(a.settings)
	if len(a.seeds) > 0 {
		flags = append(flags, "seeds="+strings.Join(a.seeds, ","))
	}
	return loadAgentSettings(a.file, os.Environ(), append(flags, further...))
}

// loadAgentSettings is config.Load with the section agent.
func loadAgentSettings(file string, environ, flags []string) (*config.Settings, *settings.Agent, error) {
	return settings.Load(file, environ, flags)
}

// prepare reads the configuration, and prepares the parts.
func (a *agent) prepare(log *slog.Logger) (*agentConfig, error) {
	c, err := a.configuration(log)
	if c != nil {
		a.names.values = c.settings.Values()
	}
	if err != nil {
		return nil, err
	}
	if err := checkDirectory("data_dir", c.files.dataDir); err != nil {
		return nil, err
	}
	for _, part := range a.parts() {
		err = errors.Join(err, part.prepare(c))
	}
	return c, err
}

// configuration reads the configuration.
func (a *agent) configuration(log *slog.Logger) (*agentConfig, error) {
	s, own, err := a.load()
	if invalid, ok := errors.AsType[*config.Error](err); ok {
		remedy := a.remedyByFlags(invalid.Problems)
		a.names.nameFlags(invalid.Problems)
		if remedy != "" {
			return nil, fmt.Errorf("%w\n%s", err, remedy)
		}
	}
	if err != nil {
		return nil, err
	}
	a.names.nameFlags(s.Warnings)
	if s.Transport == "memory" {
		return nil, errors.New("transport is memory: it connects nodes within one process only; give udp, quic or tcp")
	}
	if err := a.checkUDPFlags(s); err != nil {
		return nil, err
	}
	if s.Transport == "udp" && s.UDP.Listen.Addr().IsLoopback() {
		if err := a.checkLoopback(s, log); err != nil {
			return nil, err
		}
	}
	s.Node.Logger = log
	node, err := s.Config()
	c := &agentConfig{settings: s, agent: own, node: &node, log: log}
	c.files = a.files(c)
	return c, errors.Join(err, c.files.checkDistinct(), a.checkTCPPort(s, own))
}

// checkLoopback handles a node that listens only to this host. If -join names another host, it
// returns an error, or logs a warning if the node has a key: then the name may be one of this host.
// Such seeds in the settings get a warning.
func (a *agent) checkLoopback(s *config.Settings, log *slog.Logger) error {
	const key = "give -key FILE, or -insecure for plaintext"
	bound := fmt.Sprintf("the agent listens on %v and reaches only this host: give -listen :%d", s.UDP.Listen, s.UDP.Listen.Port())
	i := slices.IndexFunc(a.seeds, isRemote)
	_, _, err := a.load("udp.listen=[::]:0")
	seed := remoteSeed(s)
	switch needsKey, isDefault := err != nil, s.UDP.Listen.Port() == config.DefaultPort; {
	case i < 0 && seed != "" && needsKey && isDefault:
		log.Warn("a seed is on another host, but without a key the agent reaches only this host: "+key+", or set udp.key_file", "seed", seed)
	case i < 0 && seed != "" && needsKey:
		log.Warn("a seed is on another host, but "+bound+", and "+strings.TrimPrefix(key, "give "), "seed", seed)
	case i < 0 && seed != "":
		log.Warn("a seed is on another host, but "+bound, "seed", seed)
	case i < 0 && s.UDP.Insecure:
		log.Info("only nodes on this host can join; to accept other hosts, " + key)
	case i < 0:
	case !s.UDP.Insecure:
		log.Warn("-join names another host, but "+bound, "join", a.seeds[i])
	case needsKey && isDefault:
		return usagef("-join %s: without a key, the agent reaches only this host: %s", a.seeds[i], key)
	case needsKey:
		return usagef("-join %s: %s, and %s", a.seeds[i], bound, strings.TrimPrefix(key, "give "))
	default:
		return usagef("-join %s: %s", a.seeds[i], bound)
	}
	return nil
}

// remoteSeed returns a seed in the settings that is on another host and needs UDP, or "". It looks up no name.
func remoteSeed(s *config.Settings) (seed string) {
	if len(s.AdditionalTransports) > 0 {
		return ""
	}
	if i := slices.IndexFunc(s.Node.Seeds, isRemote); i >= 0 {
		return s.Node.Seeds[i]
	}
	if s.SeedsFile == "" {
		return ""
	}
	found, _ := discovery.File{Path: s.SeedsFile, Port: config.DefaultPort, Lookup: anyHost{}}.Resolve(context.Background()) // the node reports errors
	if slices.ContainsFunc(found, func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() }) {
		return "in " + s.SeedsFile
	}
	return ""
}

// isRemote reports whether a seed is on another host.
func isRemote(seed string) bool {
	host, _, _ := net.SplitHostPort(discovery.WithPort(seed, config.DefaultPort))
	ip, err := netip.ParseAddr(host)
	return !strings.EqualFold(host, "localhost") && (err != nil || !ip.IsLoopback())
}

// start starts the node and serves it until it has ended.
func (a *agent) start(c *cobra.Command) (err error) {
	c.SetErr(escaped{c.ErrOrStderr()}) // the log has texts of other members
	if err := a.check(); err != nil {
		return err
	}
	options := &slog.HandlerOptions{Level: &a.logLevel}
	log, ctx := logqueue.Wrap(slog.New(slog.NewTextHandler(c.ErrOrStderr(), options))), c.Context()
	defer func() { logqueue.Flush(log) }()
	if a.logFormat == "json" {
		log = logqueue.Wrap(slog.New(slog.NewJSONHandler(c.ErrOrStderr(), options)))
		defer func() {
			if err != nil {
				log.Error(c.CommandPath() + ": " + err.Error())
				err = errors.Join(errLogged, err)
			}
		}()
	}
	defer func() { err = a.names.reword(err) }()
	if a.isCheck {
		return a.checkOnly(ctx, log, c.OutOrStdout())
	}
	hangUps, release := a.host.catchHangUps() // one during the start must not end the agent
	defer release()
	cfg, err := a.prepare(log)
	if err != nil {
		return invalidConfig(err)
	}
	// Listen before the node starts: if the address is in use, the same node is
	// probably running.
	servers, err := a.listen(ctx)
	if errors.Is(err, admin.ErrAddress) || errors.Is(err, admin.ErrNotLoopback) {
		return invalidConfig(err)
	}
	if err != nil {
		return err
	}
	defer servers.close()
	for _, part := range a.parts() {
		if early, ok := part.(earlyPart); ok {
			if err := early.beforeStart(ctx, cfg); err != nil {
				return err
			}
		}
	}
	node, err := a.host.start(ctx, *cfg.node)
	if errors.Is(err, hearsay.ErrWrongStateFile) {
		return invalidConfig(err)
	}
	if err != nil {
		return err
	}
	defer node.Close()
	r := &runningAgent{node: node, log: log, adminAddress: admin.Address(servers.admin), dial: a.host.dial}
	r.admin = &admin.Config{Logger: log, LogLevel: &a.logLevel, LeaveTimeout: a.leaveTimeout}
	defer r.closeParts(a.leaveTimeout / 2)
	running, endParts := context.WithCancel(context.WithoutCancel(ctx))
	go func() { <-node.Done(); endParts() }()
	defer endParts()
	if err := r.startParts(running, a.parts()); err != nil {
		_ = r.stop(err, a.leaveTimeout) // otherwise the members would take the end for a crash
		return err
	}
	values := cfg.settings.Values()
	reloads := &reloader{agent: a, running: r, first: values, last: values}
	r.admin.Agent = servedAgent{a.service.publisher, a.service.monitor, reloads, r}
	go reloads.follow(hangUps)
	return a.run(ctx, r, servers)
}

// run serves the node until it has ended.
func (a *agent) run(ctx context.Context, r *runningAgent, servers servers) error {
	node, log := r.node, r.log
	version, commit := buildVersion()
	log.Info("agent started", "node", node.ID(), "address", node.LocalAddr(), "admin", r.adminAddress,
		"metrics", servers.metricsAddress(), "version", version, "commit", commit, "wire", transport.MaxWireVersion)
	if servers.web != nil {
		log.Info("web UI", "url", pageURL(servers.web))
	}
	joined := make(chan error, 1)
	go func() { joined <- node.WaitJoined(context.Background()) }() // returns when the node has joined or ended
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	served := make(chan error, 1)
	go func() { served <- servers.serve(serving, node, *r.admin) }()

	interrupted := ctx.Done()
	var failure error
	for isRunning := true; isRunning; {
		select {
		case <-node.Done():
			isRunning = false
		case err := <-joined:
			if joined = nil; err == nil {
				log.Info("agent joined", "node", node.ID(), "members", node.View().Len())
			}
		case <-interrupted:
			interrupted = nil
			_ = r.stop(context.Cause(ctx), a.leaveTimeout) // the outcome has the error
		case failure = <-served:
			served = nil
			_ = r.stop(failure, a.leaveTimeout)
		}
	}
	if stopServing(); served != nil {
		<-served
	}
	return errors.Join(failure, r.outcome())
}
