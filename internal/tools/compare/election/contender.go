//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"
)

// system is one of the compared products.
type system string

const (
	systemHearsay system = "hearsay"
	systemEtcd    system = "etcd"
)

var systems = []system{systemHearsay, systemEtcd}

const (
	hostCount = 3
	lockName  = "job"
)

// contender is the application on one host.
type contender interface {
	role(ctx context.Context) role
	// lead calls begin when it has the lock. It hands over when ctx ends.
	lead(ctx context.Context, begin func()) error
}

// role is the part of a host in Raft.
type role string

const (
	roleUnready  role = "unready"
	roleFollower role = "follower"
	roleLeader   role = "leader"
)

// A contender reads these commands, one in each line. It answers the first with a role. After the second, it prints holdsPrefix
// and the Unix time in nanoseconds when it has the lock.
const (
	commandRole = "role"
	commandLead = "lead"
	holdsPrefix = "holds "
)

// runContender is the child process. Its working directory is that of the host.
func runContender(ctx context.Context, s system, host int) error {
	open := openHearsay
	if s == systemEtcd {
		open = openEtcd
	}
	c, err := open(host)
	if err != nil {
		return err
	}
	ended := make(chan error)
	go func() {
		commands := bufio.NewScanner(os.Stdin)
		for commands.Scan() {
			switch commands.Text() {
			case commandRole:
				fmt.Println(c.role(ctx))
			case commandLead:
				go func() { ended <- c.lead(ctx, reportHolding) }()
			}
		}
		ended <- commands.Err()
	}()
	return <-ended
}

func reportHolding() { fmt.Printf("%s%d\n", holdsPrefix, time.Now().UnixNano()) }

func hostName(host int) string { return fmt.Sprint("n", host) }
