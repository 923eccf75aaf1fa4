package main

import (
	"cmp"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
)

type agentFlags struct {
	daemon.Options
	checkOptions daemon.CheckOptions
	// These flags become settings only after the command has checked them, because an invalid one has the exit code 2.
	admin, metrics, web string
	isKV                bool
	leaveTimeout        time.Duration
}

func (a *agentFlags) register(set *pflag.FlagSet) {
	flags := daemon.Flags{FlagSet: set, Options: &a.Options}
	flags.DefineCommon()
	flags.StringVar(&a.admin, "admin", "", adminHelp)
	flags.StringVar(&a.metrics, "metrics", "", "serve /metrics, /healthz and /readyz to other hosts at this `address`, such as :9746")
	flags.StringVar(&a.web, "web", "", "serve the web UI at this loopback `address`, such as "+pageAddress)
	flags.BoolVar(&a.isKV, "kv", false, "replicate cluster state: values and counters that any member can write; requires -data-dir")
	registerParts(flags)
	flags.DefineCheck(&a.checkOptions)
	flags.StringVar(&a.LogFormat, "log", "text", "log `format`: text or json")
	cli.DurationVar(set, &a.leaveTimeout, "leave-timeout", admin.DefaultLeaveTimeout, "maximum `time` to drain and leave the cluster")
}

// registerParts defines the flags that turn on capabilities.
func registerParts(flags daemon.Flags) {
	flags.Entries("handle", "agent.handlers", "handle calls to a method with a program (`name=program`) or a local HTTP service (name=http://127.0.0.1:port/path) (repeatable)")
	flags.Path("schema", "agent.schema", "`directory` of .proto files; the agent uses JSON for their RPCs and topics")
	flags.Entries("health-check", "agent.checks", "run a health check, as `name=target`, or name@service+service=target for only these services; the target is a URL, tcp://host:port, a program, or a TTL such as ttl:30s (repeatable)")
	flags.Path("changes-file", "agent.changes_file", "persist run-time changes to services, labels, roles and health in this `file` (default changes.json in -data-dir)")
	flags.Entries("placement", "agent.placements", "take part in the placement described by these `fields`, such as name=jobs,shards=4096,copies=2,weight=100,role=worker (repeatable)")
	flags.Entries("on-event", "agent.on_event", "run a `program` when members change; add a filter to select changes and members, as in 'joined,left,role=web: ./reload' (repeatable)")
	flags.Entries("on-key", "agent.on_key", "with -kv, run a program when a key changes (`key=program`); a key that ends with / or * is a prefix (repeatable)")
	flags.Entries("on-message", "agent.on_message", "run a program for each message of a topic, and when it may have missed some (`topic=program`) (repeatable)")
	flags.Setting("dns", "agent.dns", "serve DNS records for available members at this `address`; a bare port, such as 8600, binds to loopback")
	flags.List("dns-allow", "agent.dns_allow", "serve DNS records over UDP to these `networks`, such as private,192.0.2.0/24 (repeatable; default private)")
	flags.Setting("dns-domain", "agent.dns_domain", "DNS `domain` to serve with -dns (default hearsay.internal)")
}

func (a *agentFlags) check() error {
	a.LogFormat = strings.ToLower(a.LogFormat)
	if a.LogFormat != "text" && a.LogFormat != "json" {
		return cli.Usagef("-log %q: give text or json", a.LogFormat)
	}
	if a.leaveTimeout <= 0 || a.leaveTimeout > bounds.MaxLeaveTimeout {
		return cli.Usagef("-leave-timeout %v: give a duration above 0 and up to %v", a.leaveTimeout, bounds.MaxLeaveTimeout)
	}
	if err := a.checkOptions.Validate(); err != nil {
		return err
	}
	if a.web != "" {
		if err := checkPageAddress(a.web); err != nil {
			return err
		}
	}
	if _, err := settings.ParseMetricsAddress(a.metrics); err != nil {
		return cli.Usagef("-metrics %q: %v", a.metrics, err)
	}
	_, port, _ := net.SplitHostPort(a.metrics)
	at := cmp.Or(a.admin, os.Getenv(adminVariable))
	if port != "0" && strings.HasPrefix(at, "tcp://") && strings.HasSuffix(at, ":"+port) {
		return cli.Usagef("-metrics and -admin have the same port %s: give another one, because other hosts must not reach the admin API", port)
	}
	return nil
}

func (a *agentFlags) addCheckedSettings(set *pflag.FlagSet) {
	a.leaveTimeout = max(a.leaveTimeout, time.Millisecond)
	for _, name := range []string{"admin", "metrics", "web", "kv", "log", "leave-timeout"} {
		key := "agent." + strings.ReplaceAll(name, "-", "_")
		a.Names.Define(key, "-"+name)
		if flag := set.Lookup(name); flag.Changed {
			a.Names.Record(key, "-"+name)
			a.Settings = append(a.Settings, key+"="+flag.Value.String())
		}
	}
}
