//go:build linux

// Command map measures a sharded.Map with three replicas and a quorum. Each member is a process, and the clients share another.
// All use loopback, by default without encryption, and keep their files in TMPDIR.
//
//	go run ./map compare -h    # beside etcd, and Redis from PATH (compare.go, docs/benchmarks/data.md)
//	go run ./map service -h    # the same HTTP service on each of the three (service.go, docs/benchmarks/data.md#behind-http)
//	go run ./map size -h       # the life of a large map on disk (size.go, docs/benchmarks/data.md#a-large-map)
//
// All start a cluster (cluster.go) of one system (hearsay.go, etcd.go, redis.go). Members, services and clients are this program
// again, and take commands from their parent (worker.go, member.go, service_server.go, service_client.go, load.go, pool.go).
// seed.go fills stores, and usage.go reads the kernel's counters.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

func main() {
	if os.Getenv(workerVariable) != "" {
		serveParent()
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "map:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) > 0 && args[0] == "compare":
		return compare(ctx, args[1:], os.Stdout)
	case len(args) > 0 && args[0] == "service":
		return compareServices(ctx, args[1:], os.Stdout)
	case len(args) > 0 && args[0] == "size":
		return measureSize(ctx, args[1:], os.Stdout)
	}
	return errors.New("the first argument must be compare, service or size")
}

// options has what all measurements share.
type options struct {
	// transport is that of hearsay: udp or tcp.
	transport string
	// isEncrypted gives udp a key.
	isEncrypted bool
	// profiles is the folder for CPU profiles, or empty.
	profiles string
	// programs has the paths of the other systems' servers, by the name of the system. findPrograms sets it.
	programs map[string]string
}

// parse adds the common flags to those of a measurement, and parses all.
func (o *options) parse(flags *flag.FlagSet, args []string) error {
	flags.StringVar(&o.transport, "transport", "udp", "the transport of hearsay: udp or tcp; values of 16 KiB always use tcp")
	flags.BoolVar(&o.isEncrypted, "encrypted", false, "encrypt what hearsay sends over udp")
	flags.StringVar(&o.profiles, "profiles", "", "write CPU profiles of hearsay's processes for each row to this `folder`")
	if err := flags.Parse(args); err != nil {
		return err
	}
	switch {
	case flags.NArg() > 0:
		return fmt.Errorf("%q is not a flag: -h lists them", flags.Arg(0))
	case o.transport != "udp" && o.transport != "tcp":
		return fmt.Errorf("-transport is %q: use udp or tcp", o.transport)
	case o.profiles != "":
		return os.MkdirAll(o.profiles, 0o755)
	}
	return nil
}

// choose defines a flag that selects among names. By default it selects all.
func choose(flags *flag.FlagSet, chosen *[]string, name string, all ...string) {
	*chosen = all
	flags.Func(name, "a `list` with some of "+strings.Join(all, ",")+" (default all)", func(list string) error {
		*chosen = strings.Split(list, ",")
		for _, one := range *chosen {
			if !slices.Contains(all, one) {
				return fmt.Errorf("%q is unknown: use some of %s", one, strings.Join(all, ","))
			}
		}
		return nil
	})
}

// environment describes what the figures depend on, with the versions of some libraries.
func environment(libraries ...string) string {
	if percent := os.Getenv("GOGC"); percent != "" {
		return benchreport.Environment(libraries...) + ", GOGC=" + percent
	}
	return benchreport.Environment(libraries...)
}
