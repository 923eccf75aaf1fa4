package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// agentFlags is the command line of "hearsay agent".
type agentFlags struct {
	agent.Options
	isCheck      bool
	checkOptions agent.CheckOptions
	// These flags become settings only after the command has checked them, because an invalid one has the exit code 2.
	admin, metrics, web string
	isKV                bool
	leaveTimeout        time.Duration
}

func (a *agentFlags) register(set *pflag.FlagSet) {
	flags := settingFlags{set, &a.Settings, &a.Names}
	flags.define("join", "seeds", "seed node to join, as `host` or host:port (repeatable)", addSeeds(&a.Seeds))
	flags.define("key", "udp.key_file", "accept other hosts, and encrypt traffic with the keys in this `file`", func(name string) error {
		path, err := filepath.Abs(name) // settings are relative to the configuration file
		a.Settings = append(a.Settings, "udp.key_file="+path, "udp.insecure=false")
		return err
	})
	flags.BoolFunc("insecure", "accept other hosts without encryption; any host that can reach the port can join",
		flags.shorthand("insecure", "udp.insecure", func(value string) error {
			a.Settings = append(a.Settings, "udp.insecure="+value)
			return nil
		}))
	flags.setting("id", "node_id", "unique `ID` of the node (default: the host name)")
	flags.define("listen", "udp.listen", "`address` to bind for gossip, such as 10.0.0.1:7946, or :7946 for all interfaces", a.SetListen)
	flags.StringVar(&a.File, "config", "", "YAML configuration `file`, or a directory whose files are merged; environment variables and other flags override it")
	flags.Func("set", "override any setting, as `key=value`, such as zone=eu-1, or add to a list, as in labels+=canary=yes (repeatable)", func(pair string) error {
		key, _, _ := strings.Cut(pair, "=")
		a.Names.Record(strings.TrimSuffix(key, "+"), "-set "+key)
		a.Settings = append(a.Settings, pair)
		return nil
	})
	flags.StringVar(&a.admin, "admin", "", adminHelp)
	flags.StringVar(&a.metrics, "metrics", "", "serve /metrics, /healthz and /readyz to other hosts at this `address`, such as :9746")
	flags.StringVar(&a.web, "web", "", "serve the web UI at this loopback `address`, such as "+pageAddress)
	flags.file("data-dir", "data_dir", "store the agent's files in this `directory`, creating it if necessary")
	flags.BoolVar(&a.isKV, "kv", false, "replicate cluster state: values and counters that any member can write")
	flags.file("kv-file", "agent.kv_file", "with -kv, persist the cluster state in this `file` (default kv.db in -data-dir)")
	flags.define("kv-memory", "agent.kv_memory", "with -kv, reject writes once the cluster state reaches this `size` in memory (default 256MiB)", func(text string) error {
		size, err := notation.Bytes(text)
		if err == nil && size < 64<<10 {
			err = errors.New("give at least 64KiB")
		}
		a.Settings = append(a.Settings, fmt.Sprint("agent.kv_memory=", min(size, settings.MaxStoreMemory)))
		return err
	})
	registerParts(flags)
	flags.BoolVar(&a.isCheck, "check", false, "validate the configuration and the files it refers to, print each setting with its source, and exit without starting a node")
	flags.BoolVar(&a.checkOptions.IsStrict, "strict", false, "with -check, fail for a fixed set of likely mistakes (exit code 78); warnings of later releases never fail it")
	flags.BoolVar(&a.checkOptions.IsForThisHost, "this-host", false, "with -check, fail if this user cannot use the ports, directories or saved data on this host")
	flags.StringVar(&a.LogFormat, "log", "text", "log `format`: text or json")
	flags.define("log-level", "agent.log_level", "minimum `level` to log: debug, info, warn or error (default info)", func(text string) error {
		level, err := settings.ParseLevel(text)
		a.Settings = append(a.Settings, "agent.log_level="+level.String())
		return err
	})
	durationVar(set, &a.leaveTimeout, "leave-timeout", admin.DefaultLeaveTimeout, "maximum `time` to drain and leave the cluster")
}

// registerParts defines the flags that turn on capabilities.
func registerParts(flags settingFlags) {
	flags.entries("handle", "agent.handlers", "handle calls to a method with a program (`name=program`) or a local HTTP service (name=http://127.0.0.1:port/path) (repeatable)")
	flags.file("schema", "agent.schema", "`directory` of .proto files; the agent uses JSON for their RPCs and topics")
	flags.entries("health-check", "agent.checks", "run a health check, as `name=target`, or name@service+service=target for only these services; the target is a URL, tcp://host:port, a program, or a TTL such as ttl:30s (repeatable)")
	flags.file("changes-file", "agent.changes_file", "persist run-time changes to services, labels, roles and health in this `file` (default changes.json in -data-dir)")
	flags.setting("expect", "agent.quorum.expect", "take part in the quorum for locks and shards, which forms when this `number` of such members have met; requires -data-dir")
	flags.entries("placement", "agent.placements", "take part in the placement described by these `fields`, such as name=jobs,shards=4096,copies=2,weight=100,role=worker (repeatable)")
	flags.entries("on-event", "agent.on_event", "run a `program` when members change; add a filter to select changes and members, as in 'joined,left,role=web: ./reload' (repeatable)")
	flags.entries("on-key", "agent.on_key", "with -kv, run a program when a key changes (`key=program`); a key that ends with / or * is a prefix (repeatable)")
	flags.entries("on-message", "agent.on_message", "run a program for each message of a topic, and when it may have missed some (`topic=program`) (repeatable)")
	flags.setting("dns", "agent.dns", "serve DNS records for available members at this `address`; a bare port, such as 8600, binds to loopback")
	flags.list("dns-allow", "agent.dns_allow", "serve DNS records over UDP to these `networks`, such as private,192.0.2.0/24 (repeatable; default private)")
	flags.setting("dns-domain", "agent.dns_domain", "DNS `domain` to serve with -dns (default hearsay.internal)")
	flags.setting("admin-group", "agent.admin_group", "give this Unix `group` access to the admin socket")
	flags.setting("read-only", "agent.read_only", "serve a read-only admin API at this additional `address`")
	flags.setting("read-only-group", "agent.read_only_group", "give this Unix `group` access to the -read-only socket")
	flags.setting("max-streams", "agent.max_streams", "maximum `number` of streaming clients per admin API address (default 16)")
}

// check checks the flags.
func (a *agentFlags) check() error {
	a.LogFormat = strings.ToLower(a.LogFormat)
	if a.LogFormat != "text" && a.LogFormat != "json" {
		return usagef("-log %q: give text or json", a.LogFormat)
	}
	if a.leaveTimeout <= 0 || a.leaveTimeout > admin.MaxLeaveTimeout {
		return usagef("-leave-timeout %v: give a duration above 0 and up to %v", a.leaveTimeout, admin.MaxLeaveTimeout)
	}
	if a.checkOptions.IsStrict && !a.isCheck {
		return usagef("-strict requires -check")
	}
	if a.checkOptions.IsForThisHost && !a.isCheck {
		return usagef("-this-host requires -check")
	}
	if a.web != "" {
		if err := checkPageAddress(a.web); err != nil {
			return err
		}
	}
	if _, err := settings.ParseMetricsAddress(a.metrics); err != nil {
		return usagef("-metrics %q: %v", a.metrics, err)
	}
	_, port, _ := net.SplitHostPort(a.metrics)
	at := cmp.Or(a.admin, os.Getenv(adminVariable))
	if port != "0" && strings.HasPrefix(at, "tcp://") && strings.HasSuffix(at, ":"+port) {
		return usagef("-metrics and -admin have the same port %s: give another one, because other hosts must not reach the admin API", port)
	}
	return nil
}

// addCheckedSettings adds the settings for the flags that check has accepted.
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
