// Command contender holds locks, and appends proofs of that to a journal. It has two forms:
//
//	contender agent -journal FILE -turn TIME -host NAME -lock NAME… -config FILE -data-dir DIR -expect N -join SEED…
//	contender job -journal FILE -turn TIME -host NAME
//
// The first is a member that calls Group.Lead, and the second a program for "hearsay lock". Both keep the lock that has the name of
// their host, and give up any other after a turn.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/quorum"
)

const (
	proofsPerTurn = 10
	statusFile    = "status.json"
)

var (
	journalFile  = flag.String("journal", "", "")
	turn         = flag.Duration("turn", 0, "")
	host         = flag.String("host", "", "")
	configFile   = flag.String("config", "", "")
	dataDir      = flag.String("data-dir", "", "")
	expect       = flag.Int("expect", 0, "")
	seeds, locks []string
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	flag.Func("join", "", func(seed string) error { seeds = append(seeds, seed); return nil })
	flag.Func("lock", "", func(lock string) error { locks = append(locks, lock); return nil })
	must(0, flag.CommandLine.Parse(os.Args[2:]))
	if os.Args[1] == "job" {
		runJob()
	} else {
		runMember()
	}
}

// runJob is the worst program for "hearsay lock": it only ends early if it is killed.
func runJob() {
	signal.Ignore(syscall.SIGTERM)
	token := must(strconv.ParseUint(os.Getenv("HEARSAY_TOKEN"), 10, 64))
	ranAt := time.Now()
	hold(os.Getenv("HEARSAY_LOCK"), token, func() bool {
		if time.Since(ranAt) > *turn { // the machine has stalled, so the supervisor gets time to catch up
			time.Sleep(*turn)
		}
		ranAt = time.Now()
		return true
	})
}

func runMember() {
	stopped, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	settings := must(must(config.Load(*configFile, nil, []string{"seeds=" + strings.Join(seeds, ","), "data_dir=" + *dataDir})).Config())
	log.SetFlags(log.Lmicroseconds)
	settings.Logger = slog.Default()
	node := must(hearsay.Start(context.Background(), settings))
	group := must(quorum.Start(node, quorum.Config{Expect: *expect}))
	go publishStatus(group)
	for _, lock := range locks {
		go contend(group, lock)
	}
	select {
	case <-node.Done():
		log.Fatal(node.Err())
	case <-stopped.Done():
		log.Print("left: ", node.Leave(context.Background()))
	}
}

func contend(group *quorum.Group, lock string) {
	for {
		err := group.Lead(context.Background(), lock, func(ctx context.Context, token uint64) error {
			hold(lock, token, func() bool { return ctx.Err() == nil })
			return nil
		})
		if errors.Is(err, quorum.ErrDraining) || errors.Is(err, hearsay.ErrClosed) {
			return
		}
		must(0, err)
	}
}

// hold reads the clock after the grant, and before it checks the lease. So each proof is true, wherever the process is paused.
func hold(lock string, token uint64, hasLease func() bool) {
	journal := must(os.OpenFile(*journalFile, os.O_WRONLY|os.O_APPEND, 0))
	defer journal.Close()
	for proofs := 0; lock == *host || proofs < proofsPerTurn; proofs++ {
		var now unix.Timespec
		must(0, unix.ClockGettime(unix.CLOCK_MONOTONIC, &now))
		if !hasLease() {
			return
		}
		// Lines of 64 bytes cross no page, so a kill cannot tear one.
		must(fmt.Fprintf(journal, "%-63s\n", fmt.Sprintf("%s %s %d %d %d", lock, *host, os.Getpid(), token, now.Nano())))
		time.Sleep(*turn / proofsPerTurn)
	}
}

// publishStatus writes the status file whenever it is missing.
func publishStatus(group *quorum.Group) {
	for range time.Tick(*turn / 2) {
		if _, err := os.Stat(statusFile); err == nil {
			continue
		}
		status, err := group.Status(context.Background())
		if err != nil {
			return // the node has ended
		}
		must(0, os.WriteFile(statusFile+".new", must(json.Marshal(status)), 0o600))
		must(0, os.Rename(statusFile+".new", statusFile))
	}
}
