//go:build linux

package serftrial

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// mixtures are the modes that meet in a cluster during a step.
var mixtures = [][]Mode{{Plain, Both}, {Both, Alone}}

// rotate fills an empty cluster with members that alternate between two modes, and replaces its key
// with serf's key manager. It waits for pause after each of the three requests.
//
// A cluster would also hold together if hearsay went on with the old key. So a member of each mode
// finally restarts with only the new one.
func rotate(c *Cluster, mixture []Mode, size int, pause time.Duration) error {
	if err := fillChattering(c, slices.Repeat(mixture, size)[:size]); err != nil {
		return err
	}
	oldKey, newKey := c.Key, NewKey()
	for i, command := range []control.Command{
		{Verb: control.InstallKey, Argument: newKey},
		{Verb: control.UseKey, Argument: newKey},
		{Verb: control.RemoveKey, Argument: oldKey},
	} {
		// A request fails if an answer is late. To repeat it does no harm.
		if err := Eventually(func() error {
			_, err := c.Members[i%size].Do(command.Verb, command.Argument)
			return err
		}); err != nil {
			return err
		}
		time.Sleep(pause)
	}
	if err := Eventually(func() error {
		keys, err := c.Members[0].Do(control.ListKeys, "")
		if err == nil && keys.Text != newKey {
			err = fmt.Errorf("the members have the keys %q, want only %q", keys.Text, newKey)
		}
		return errors.Join(err, c.Check())
	}); err != nil {
		return err
	}
	c.Key = newKey
	for member, mode := range mixture {
		if err := (restart{member: member, seed: size - 1 - member, pause: pause}).run(c, mode); err != nil {
			return err
		}
	}
	return Eventually(c.Check)
}

func TestKeysRotateWithoutFalseReports(t *testing.T) {
	testenv.Long(t)
	needsTrial(t)
	for _, mixture := range mixtures {
		t.Run(fmt.Sprintf("%s+%s", mixture[0], mixture[1]), func(t *testing.T) {
			t.Parallel()
			c := NewCluster(programs(t))
			err := rotate(c, mixture, *size, aftermath)
			end := time.Now().UnixNano()
			if err := errors.Join(err, finish(t, c, "cluster")); err != nil {
				t.Fatal(err)
			}
			var f findings
			f.add(c.History, span{0, end})
			wantNone(t, "false reports", slices.Concat(f.falseReports, f.crossedReports))
			wantNone(t, "complaints of plain members", f.unreadable)
			if !(f.lostPercent() <= extraLoss) {
				t.Errorf("%.2f %% of the deliveries are lost", f.lostPercent())
			}
			t.Logf("%d false reports, %d of %d deliveries lost", len(f.falseReports)+len(f.crossedReports), f.lost, f.due)
		})
	}
}
