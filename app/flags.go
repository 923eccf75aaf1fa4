package app

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// A service has the agent's flags for the parts that both run, so that the remedies in errors and in the manual work for both.

const usage = `Usage: %s [flags] [SETTING=VALUE ...]

Without arguments, the program is a cluster of one on this host, and keeps its data in the
directory "data". A member of a larger cluster needs -join, -expect and -data-dir, or the same
settings in the file of -config, and between hosts a key or certificates.

`

// configFlag is the only flag that the program may define too, to learn where its own settings are.
const configFlag = "config"

const restoreFlag = "restore"

const httpHelp = "serve the program's handler at this `port` of the IP address in -listen, or at IP:PORT (default " + member.HTTPPort + ")"

// parse reads a command line. After -help, it has printed the usage, and the error is flag.ErrHelp.
func (p process) parse(args []string, service *servicePart) (*daemon.Options, *daemon.CheckOptions, error) {
	o := &daemon.Options{Command: p.name, Environ: p.environ, Log: p.stderr, Host: p.host}
	check := new(daemon.CheckOptions)
	set := flag.NewFlagSet(p.name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	defineFlags(daemon.Flags{FlagSet: set, Options: o}, check, service)
	file := &singleFile{Value: set.Lookup(configFlag).Value}
	set.Lookup(configFlag).Value = file
	if err := p.addOwnFlags(set, file); err != nil {
		return nil, nil, err
	}
	err := parseWithSettings(set, args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprintf(p.stdout, usage, p.name)
		set.SetOutput(p.stdout)
		set.PrintDefaults()
		return nil, nil, err
	}
	if err != nil {
		return nil, nil, daemon.Usagef("%v; -help lists the flags", err)
	}
	return o, check, check.Validate()
}

func defineFlags(f daemon.Flags, check *daemon.CheckOptions, service *servicePart) {
	f.DefineCommon()
	f.DefineCheck(check)
	f.BoolFunc("kv", "replicate cluster state (default true)", func(value string) error {
		f.Settings = append(f.Settings, "agent.kv="+value)
		return nil
	})
	f.Setting("admin", "agent.admin", "`address` of the admin API: unix:///path/to/socket or tcp://127.0.0.1:port")
	f.Setting("metrics", "agent.metrics", "serve /metrics, /healthz, /readyz and /servingz at this `address`, such as :9746")
	f.Setting("web", "agent.web", "serve the web UI at this loopback `address`, such as 127.0.0.1:9747")
	f.Setting("log", "agent.log", "log `format`: text or json")
	f.Setting("leave-timeout", "agent.leave_timeout", fmt.Sprintf("`time` to drain and leave the cluster (default %v)", member.LeaveTimeout))
	f.Func(restoreFlag, "restore the backup in this `file` before a new cluster opens; give it to all members", func(name string) error {
		if name == "" { // as from a variable without a value; the member would open without the data
			return errors.New("the name is empty")
		}
		service.backup = name
		return nil
	})
	f.Func("http", httpHelp, func(address string) error {
		f.Names.Record("services", "-http")
		f.Settings = append(f.Settings, "services+="+member.HTTPService+"="+config.WithoutLocalhost(address))
		return nil
	})
}

// addOwnFlags adds the program's flags to a set, whose -config has the value file.
func (p process) addOwnFlags(set *flag.FlagSet, file *singleFile) (err error) {
	if p.ownFlags == nil {
		return nil
	}
	p.ownFlags.VisitAll(func(own *flag.Flag) {
		if own.Name == configFlag {
			err = errors.Join(err, file.shareWith(own.Value))
			return
		}
		if set.Lookup(own.Name) != nil {
			err = fmt.Errorf("the program defines the flag -%s, which app.Main has too: rename it, or use app.Run", own.Name)
			return
		}
		set.Var(own.Value, own.Name, own.Usage)
	})
	return err
}

// parseWithSettings parses flags and SETTING=VALUE pairs in any order.
func parseWithSettings(set *flag.FlagSet, args []string) error {
	for {
		if err := set.Parse(args); err != nil || set.NArg() == 0 {
			return err
		}
		pair := set.Arg(0)
		key, _, hasValue := strings.Cut(pair, "=")
		if !hasValue {
			return fmt.Errorf("%q is neither a flag nor SETTING=VALUE", pair)
		}
		if slices.Contains([]string{"config", "expect", "http", "id", "join", "key", restoreFlag}, key) {
			return fmt.Errorf("%s is a flag, not a setting: write -%s", key, pair)
		}
		args = append([]string{"-set"}, set.Args()...)
	}
}

// singleFile is the value of -config. It refuses a second file, which would replace the first without a word.
type singleFile struct {
	flag.Value
	// name is the first file, or empty.
	name string
	// own is the program's flag of the same name, or nil.
	own flag.Value
}

// shareWith makes the program's flag name the same file, and adopts its default.
func (f *singleFile) shareWith(own flag.Value) error {
	f.own = own
	return f.Value.Set(own.String())
}

func (f *singleFile) String() string { return f.name }

func (f *singleFile) Set(name string) error {
	switch {
	case name == "": // as from a variable without a value; the member would start a cluster of its own
		return errors.New("the name is empty")
	case f.name != "":
		return errors.New("it is given twice: to merge files, put them in one directory and give -config DIRECTORY")
	}
	f.name = name
	if f.own != nil {
		if err := f.own.Set(name); err != nil {
			return err
		}
	}
	return f.Value.Set(name)
}
