//go:build linux

// Command large measures one real node among many synthetic members, with hearsay and with hashicorp's memberlist, and
// prints the results as a table.
//
//	go run ./large                              # 10,000 members; takes 3 minutes
//	go run ./large -n 2000 -for 5s              # fewer members, shorter phases
//	go run ./large -only hearsay -phases join   # one library, one phase
//
// The node runs in a process of its own, with the default configuration of its library, over plaintext UDP. This process
// plays all other members, each at a loopback address of its own, with 100 bytes of state. They answer the node, probe it
// once a second, and return each datagram of its gossip, because a real node receives as much gossip as it sends. So the
// table shows what a node costs, not how quickly news spreads.
//
// The phases are:
//
//	join      the node joins through one seed
//	far       another node joins with the round trip of -rtt; TCP is delayed, but has no slow start
//	quiet     nothing changes
//	restarts  each minute, 1 % of the members leave and start again
//
// After its join, a node of memberlist gossips about each member that it has learnt, for many minutes. The command lets it
// send all that at once before the next phase. Its periodic exchange of all members over TCP is rare in a large cluster,
// so most runs miss it. One exchange costs about as much as the join.
//
// The performance target is that hearsay uses no more CPU than memberlist during restarts.
//
// The command needs Linux 5.7, where all of 127.0.0.0/8 is loopback and any user can bind a socket to that interface.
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
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

const (
	nameHearsay    = "hearsay"
	nameMemberlist = "memberlist"
)

var (
	libraries = []string{nameMemberlist, nameHearsay}
	allPhases = []string{"join", "far", "quiet", "restarts"}
)

// The range of -n. The table of hearsay has room for 65,536 members.
const (
	minSize = 10
	maxSize = 65_000
)

// plan describes a comparison.
type plan struct {
	size              int
	libraries, phases []string
	// length is that of a phase, and joinLimit the longest wait for a join.
	length, joinLimit, roundTrip time.Duration
	profiles                     string
}

func main() {
	var p plan
	flag.IntVar(&p.size, "n", 10_000, "number of synthetic members")
	flag.DurationVar(&p.length, "for", 20*time.Second, "length of the phases quiet and restarts")
	flag.DurationVar(&p.joinLimit, "join-limit", 30*time.Second, "longest wait for a join")
	flag.DurationVar(&p.roundTrip, "rtt", 80*time.Millisecond, "round trip in the phase far")
	flag.StringVar(&p.profiles, "profiles", "", "write profiles of the node's CPU and heap for each phase into this folder")
	only := flag.String("only", strings.Join(libraries, ","), "libraries, comma-separated")
	phases := flag.String("phases", strings.Join(allPhases, ","), "phases, comma-separated")
	asNode := flag.String("node", "", "be the real node that is described by this JSON (used for child processes)")
	flag.Parse()
	p.libraries, p.phases = strings.Split(*only, ","), strings.Split(*phases, ",")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := p.check()
	switch {
	case err != nil:
	case *asNode != "":
		err = serveNode(ctx, *asNode)
	default:
		err = p.run(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "large:", err)
		os.Exit(1)
	}
}

func (p *plan) check() error {
	isWithin := func(some, all []string) bool {
		return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
	}
	switch {
	case p.size < minSize || p.size > maxSize:
		return fmt.Errorf("-n %d: give a number from %d to %d", p.size, minSize, maxSize)
	case !isWithin(p.libraries, libraries):
		return fmt.Errorf("-only %s: give some of %s", strings.Join(p.libraries, ","), strings.Join(libraries, ","))
	case !isWithin(p.phases, allPhases):
		return fmt.Errorf("-phases %s: give some of %s", strings.Join(p.phases, ","), strings.Join(allPhases, ","))
	case p.length <= 0 || p.joinLimit <= 0 || p.roundTrip <= 0:
		return errors.New("-for, -join-limit and -rtt must be positive, such as 20s or 80ms")
	}
	return nil
}

func (p *plan) has(phase string) bool { return slices.Contains(p.phases, phase) }

// run prints the table. After an error it prints the results so far.
func (p *plan) run(ctx context.Context) error {
	var columns []results
	defer func() { fmt.Printf("%s\n%s\n", table(p, columns), benchreport.Environment(nameMemberlist)) }()
	for _, library := range p.libraries {
		e := experiment{plan: p, library: library, results: results{}}
		columns = append(columns, e.results)
		if err := e.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", library, err)
		}
	}
	return nil
}
