package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// FlagSet is a set of package flag or of package pflag.
type FlagSet interface {
	// Func defines a flag that takes a value, and calls set for each use.
	Func(name, usage string, set func(string) error)
	// BoolFunc defines such a flag whose value is optional.
	BoolFunc(name, usage string, set func(string) error)
	// StringVar defines a flag that stores a text.
	StringVar(p *string, name, value, usage string)
	// BoolVar defines a switch.
	BoolVar(p *bool, name string, value bool, usage string)
}

// Flags defines flags that stand for settings. They add to Options.Settings, in the order of the command line.
type Flags struct {
	FlagSet
	*Options
}

// DefineCommon defines the flags that mean the same for each kind of daemon. The remedies in errors name them.
func (f Flags) DefineCommon() {
	f.define("join", "seeds", "seed node to join, as `host` or host:port (repeatable)", AddSeeds(&f.Seeds))
	f.define("key", "udp.key_file", "accept other hosts, and encrypt traffic with the keys in this `file`", func(name string) error {
		path, err := filepath.Abs(name) // settings are relative to the configuration file
		f.Settings = append(f.Settings, "udp.key_file="+path, "udp.insecure=false")
		return err
	})
	f.BoolFunc("insecure", "accept other hosts without encryption; any host that can reach the port can join",
		f.shorthand("insecure", "udp.insecure", func(value string) error {
			f.Settings = append(f.Settings, "udp.insecure="+value)
			return nil
		}))
	f.Setting("id", "node_id", "unique `ID` of the node (default: the host name)")
	f.define("listen", "udp.listen", "`address` to bind for gossip, such as 10.0.0.1:7946, or :7946 for all interfaces", f.setListen)
	f.StringVar(&f.File, "config", "", "YAML configuration `file`, or a directory whose files are merged; environment variables and other flags override it")
	f.Func("set", "override any setting, as `key=value`, such as zone=eu-1, or add to a list, as in labels+=canary=yes (repeatable)", func(pair string) error {
		key, _, _ := strings.Cut(pair, "=")
		f.Names.Record(strings.TrimSuffix(key, "+"), "-set "+key)
		f.Settings = append(f.Settings, pair)
		return nil
	})
	f.Path("data-dir", "data_dir", "store the agent's files in this `directory`, creating it if necessary")
	f.Setting("expect", "agent.quorum.expect", "take part in the quorum for locks and shards, which forms when this `number` of such members have met; requires -data-dir")
	f.Setting("admin-group", "agent.admin_group", "give this Unix `group` access to the admin socket")
	f.Setting("read-only", "agent.read_only", "serve a read-only admin API at this additional `address`")
	f.Setting("read-only-group", "agent.read_only_group", "give this Unix `group` access to the -read-only socket")
	f.Setting("max-streams", "agent.max_streams", "maximum `number` of streaming clients per admin API address (default 16)")
	f.Path("kv-file", "agent.kv_file", "with -kv, persist the cluster state in this `file` (default kv.db in -data-dir)")
	f.define("kv-memory", "agent.kv_memory", "with -kv, reject writes once the cluster state reaches this `size` in memory (default 256MiB)", func(text string) error {
		size, err := notation.Bytes(text)
		if err == nil && size < 64<<10 {
			err = errors.New("give at least 64KiB")
		}
		f.Settings = append(f.Settings, fmt.Sprint("agent.kv_memory=", size))
		return err
	})
	f.define("log-level", "agent.log_level", "minimum `level` to log: debug, info, warn or error (default info)", func(text string) error {
		level, err := settings.ParseLevel(text)
		f.Settings = append(f.Settings, "agent.log_level="+level.String())
		return err
	})
}

// DefineCheck defines -check and its options.
func (f Flags) DefineCheck(how *CheckOptions) {
	f.BoolVar(&how.IsOn, "check", false, "validate the configuration and the files it refers to, print each setting with its source, and exit without starting a node")
	f.BoolVar(&how.IsStrict, "strict", false, "with -check, fail for any warning about the configuration (exit code 78)")
	f.BoolVar(&how.IsForThisHost, "this-host", false, "with -check, fail if this user cannot use the ports, directories or saved data on this host; "+
		"implied for the changed settings of a running agent")
}

// AddSeeds returns the function of a flag that adds one or more seeds, separated by commas. An empty
// one is an error: it often comes from a variable without a value, and without a seed, an agent
// starts a cluster of its own.
func AddSeeds(seeds *[]string) func(string) error {
	return func(list string) error {
		words := notation.Words(list)
		if len(words) == 0 {
			return errors.New("an address is empty: give a host name or an IP address")
		}
		*seeds = append(*seeds, words...)
		return nil
	}
}

// shorthand notes that a flag stands for a key. It returns set, extended to record each use for error messages.
func (f Flags) shorthand(name, key string, set func(string) error) func(string) error {
	f.Names.Define(key, "-"+name)
	return func(value string) error {
		f.Names.Record(key, "-"+name)
		return set(value)
	}
}

// define defines a flag that stands for a key and takes a value.
func (f Flags) define(name, key, help string, set func(string) error) {
	f.Func(name, help, f.shorthand(name, key, set))
}

// Setting defines a flag for a setting with one value.
func (f Flags) Setting(name, key, help string) {
	f.define(name, key, help, func(value string) error {
		f.Settings = append(f.Settings, key+"="+value)
		return nil
	})
}

// Path defines a flag for the name of a file. Unlike a setting, it is relative to the working directory.
func (f Flags) Path(name, key, help string) {
	f.define(name, key, help, func(value string) error {
		if value == "" {
			return errors.New("the name is empty")
		}
		path, err := filepath.Abs(value)
		f.Settings = append(f.Settings, key+"="+path)
		return err
	})
}

// Entries defines a repeatable flag for a list. Each use gives one entry.
func (f Flags) Entries(name, key, help string) { f.define(name, key, help, f.entryAdder(key)) }

// List is Entries for values without commas, of which one use may give several.
func (f Flags) List(name, key, help string) {
	add := f.entryAdder(key)
	f.define(name, key, help, func(text string) (err error) {
		for entry := range strings.SplitSeq(text, ",") {
			err = errors.Join(err, add(strings.TrimSpace(entry)))
		}
		return err
	})
}

// entryAdder returns a function that collects entries in one setting, which stays at the place of the first.
func (f Flags) entryAdder(key string) func(string) error {
	var entries []string
	index := 0
	return func(value string) error {
		if !utf8.ValidString(value) { // JSON would replace the bytes
			return errors.New("it is not UTF-8: convert the text, or rename the file that it names")
		}
		entries = append(entries, value)
		if len(entries) == 1 {
			index = len(f.Settings)
			f.Settings = append(f.Settings, "")
		}
		list, err := json.Marshal(entries)
		f.Settings[index] = key + "=" + string(list)
		return err
	}
}
