package main

import (
	"cmp"
	"errors"
	"math"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent"
	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// agentFlags is the command line of "hearsay agent".
type agentFlags struct {
	agent.Options
	isCheck, isStrict bool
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
	flags.setting("listen", "udp.listen", "`address` to bind for UDP, and by default for TCP, such as 10.0.0.1:7946, or :7946 for all interfaces")
	flags.StringArrayVar(&a.Files, "config", nil, "YAML configuration `file`, or a directory whose files are merged; environment variables and other flags override it")
	flags.Func("set", "override any setting, as `key=value`, such as zone=eu-1, or add to a list, as in labels+=canary=yes (repeatable)", func(pair string) error {
		key, _, _ := strings.Cut(pair, "=")
		a.Names.Record(strings.TrimSuffix(key, "+"), "-set "+key)
		a.Settings = append(a.Settings, pair)
		return nil
	})
	flags.StringVar(&a.Admin, "admin", "", adminHelp)
	flags.StringVar(&a.Metrics, "metrics", "", "serve /metrics, /healthz and /readyz to other hosts at this `address`, such as :9746")
	flags.StringVar(&a.Web, "web", "", "serve the web UI at this loopback `address`, such as "+pageAddress)
	flags.file("data-dir", "data_dir", "store the agent's files in this `directory`, creating it if necessary")
	flags.BoolVar(&a.KV, "kv", false, "replicate cluster state: values and counters that any member can write")
	flags.Func("kv-file", "with -kv, persist the cluster state in this `file` (default kv.db in -data-dir)", func(name string) error {
		if a.Store.File = name; name == "" { // a variable that is not set must not turn the file off
			return errors.New("the name is empty")
		}
		return nil
	})
	flags.Func("kv-memory", "with -kv, reject writes once the cluster state reaches this `size` in memory (default 256MiB)", func(text string) error {
		size, err := notation.Bytes(text)
		if a.Store.Memory = int(min(size, math.MaxInt)); err == nil && (size <= 0 || a.Store.Validate() != nil) {
			err = errors.New("give at least 64KiB")
		}
		return err
	})
	registerParts(flags)
	flags.BoolVar(&a.isCheck, "check", false, "validate the configuration and the files it refers to, print each setting with its source, and exit without starting a node")
	flags.BoolVar(&a.isStrict, "strict", false, "with -check, treat warnings as errors (exit code 78)")
	flags.StringVar(&a.LogFormat, "log", "text", "log `format`: text or json")
	flags.Func("log-level", "minimum `level` to log: debug, info, warn or error (default info)", func(text string) error {
		level, err := parseLevel(text)
		a.LogLevel = level
		return err
	})
	durationVar(set, &a.LeaveTimeout, "leave-timeout", admin.DefaultLeaveTimeout, "maximum `time` to drain and leave the cluster")
}

// registerParts defines the flags that turn on capabilities.
func registerParts(flags settingFlags) {
	flags.entries("handle", "agent.handlers", "handle calls to a method with a program (`name=program`) or a local HTTP service (name=http://127.0.0.1:port/path) (repeatable)")
	flags.file("schema", "agent.schema", "`directory` of .proto files; the agent uses JSON for their RPCs and topics")
	flags.entries("health-check", "agent.checks", "run a health check, as `name=target`; the target is a URL, tcp://host:port, a program, or a TTL such as ttl:30s (repeatable)")
	flags.file("changes-file", "agent.changes_file", "persist run-time changes to services, labels, roles and health in this `file` (default changes.json in -data-dir)")
	flags.setting("expect", "agent.quorum.expect", "take part in the quorum for locks and shards, which forms when this `number` of such members have met; requires -data-dir")
	flags.entries("placement", "agent.placements", "take part in the placement described by these `fields`, such as name=jobs,shards=4096,copies=2,weight=100,role=worker (repeatable)")
	flags.entries("on-event", "agent.on_event", "run a `program` when members change; add a filter to select changes and members, as in 'joined,left,role=web: ./reload' (repeatable)")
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
	if a.LogFormat = strings.ToLower(a.LogFormat); a.LogFormat != "text" && a.LogFormat != "json" {
		return usagef("-log %q: give text or json", a.LogFormat)
	}
	if a.LeaveTimeout <= 0 || a.LeaveTimeout > admin.MaxLeaveTimeout {
		return usagef("-leave-timeout %v: give a duration above 0 and up to %v", a.LeaveTimeout, admin.MaxLeaveTimeout)
	}
	if a.isStrict && !a.isCheck {
		return usagef("-strict requires -check")
	}
	if !a.KV && (a.Store.File != "" || a.Store.Memory != 0) {
		return usagef("-kv-file and -kv-memory require -kv")
	}
	if a.Web != "" {
		if err := checkPageAddress(a.Web); err != nil {
			return err
		}
	}
	if a.Admin = cmp.Or(a.Admin, os.Getenv(adminVariable)); a.Metrics == "" {
		return nil
	}
	a.Metrics = strings.TrimPrefix(a.Metrics, "*")
	_, port, err := net.SplitHostPort(a.Metrics)
	if _, notNumber := strconv.ParseUint(port, 10, 16); err != nil || notNumber != nil {
		return usagef("-metrics %q: give an address with its port, such as :9746", a.Metrics)
	}
	if port != "0" && strings.HasPrefix(a.Admin, "tcp://") && strings.HasSuffix(a.Admin, ":"+port) {
		return usagef("-metrics and -admin have the same port %s: give another one, because other hosts must not reach the admin API", port)
	}
	return nil
}
