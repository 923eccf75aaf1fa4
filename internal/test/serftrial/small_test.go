//go:build linux

package serftrial

// The tests in this file assert only what the load of the machine cannot change.

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestSmallClusterMovesThereAndBack(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := NewCluster(programs(t))
	steps, err := newSchedule(testenv.Seed(1), 3, false).run(c, thereAndBack)
	if err := errors.Join(err, finish(t, c, "cluster")); err != nil {
		t.Fatalf("after %d steps: %v", len(steps), err)
	}
	var f findings
	f.add(c.History, span{steps[0].from, steps[2].from})
	wantNone(t, "complaints of plain members on the way forward", f.unreadable)
}

func TestSmallClusterRotatesKeysAndDeliversEvents(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, mixture := range mixtures {
		c := NewCluster(programs(t))
		err := rotate(c, mixture, 4, 0)
		if err == nil {
			err = Eventually(func() error { return checkAllHearAll(c) })
		}
		if err := errors.Join(err, finish(t, c, string(mixture[0]))); err != nil {
			t.Errorf("%v: %v", mixture, err)
		}
	}
}

// checkAllHearAll returns nil if each member has received a user event of each member.
func checkAllHearAll(c *Cluster) error {
	for _, sender := range c.Members {
		sent := map[string]bool{}
		for _, report := range sender.Reports() {
			if report.Kind == control.Sent {
				sent[report.Text] = true
			}
		}
		for _, receiver := range c.Members {
			if !slices.ContainsFunc(receiver.Reports(), func(r control.Report) bool { return r.Kind == control.Received && sent[r.Text] }) {
				return fmt.Errorf("%v has received no event of %v", receiver, sender)
			}
		}
	}
	return nil
}

// The trial finds complaints by their words, which another version of memberlist may change.
func TestComplaintOfAPlainMemberIsFound(t *testing.T) {
	testenv.Long(t)
	c := NewCluster(programs(t))
	defer c.Close()
	if err := c.Fill([]Mode{Plain}); err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("udp", c.Members[0].Address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	testenv.Eventually(t, "a complaint of a foreign datagram", func() bool {
		if _, err := conn.Write(bytes.Repeat([]byte("foreign "), 8)); err != nil {
			t.Fatal(err)
		}
		var f findings
		f.add(c.History, span{0, time.Now().UnixNano()})
		return len(f.unreadable) > 0
	})
}
