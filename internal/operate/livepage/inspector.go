package livepage

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// A diagnosis asks every member, and waits for those that are silent. So it runs in the background, as do the questions for the
// inventory, and the page shows the latest results with their age. Only a read starts a check.

const (
	// checkPause is the time from the end of a check to the next one.
	checkPause = 10 * time.Second
	// hurriedPause replaces it if the node has seen a change since the check began.
	hurriedPause = 3 * time.Second
	// checkTimeout is the default of "hearsay doctor".
	checkTimeout = 30 * time.Second
	// currentAge is how long a result can vouch for the cluster.
	currentAge = 2 * checkPause
)

// inspector checks the cluster of one node.
type inspector struct {
	node      inventory.Node
	diagnosis check[hearsay.Diagnosis]
	facts     check[inventory.Facts]
	history   history
}

// overview returns what is known at the time of a sample, which has one view, and the changes since the last one. It starts the checks
// that are due, and does not wait.
func (i *inspector) overview(sample frame.Sample) (*overview, []frame.Change) {
	situation := situationOf(sample)
	diagnosis := i.diagnosis.read(situation, i.node.Diagnose)
	facts := i.facts.read(situation, func(ctx context.Context) (inventory.Facts, error) {
		return inventory.Gather(ctx, i.node, sample.Views[0]), nil
	})
	return overviewOf(sample, diagnosis, facts, &i.history)
}

// situationOf returns a text that changes with the live members, and with the problems that the node sees by itself.
func situationOf(sample frame.Sample) string {
	var text strings.Builder
	fmt.Fprint(&text, sample.Views[0].Hash)
	for _, f := range sample.Findings {
		fmt.Fprint(&text, f.Kind, f.Nodes)
	}
	return text.String()
}

// result is the state of a check.
type result[T any] struct {
	// value is that of the last run that succeeded.
	value T
	// at is when that run ended, or zero.
	at time.Time
	// err is the error of the last run.
	err       error
	isRunning bool
}

func (r result[T]) isCurrent() bool { return !r.at.IsZero() && time.Since(r.at) <= currentAge }

// check repeats one question, one run at a time. The zero value is ready to use.
type check[T any] struct {
	mu     sync.Mutex
	latest result[T]
	// endedAt is when the last run ended, or zero.
	endedAt time.Time
	// situation is the one in which the last run began.
	situation string
}

// read returns the latest result, and starts a run if one is due.
func (c *check[T]) read(situation string, ask func(context.Context) (T, error)) result[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	pause := checkPause
	if situation != c.situation {
		pause = hurriedPause
	}
	if !c.latest.isRunning && time.Since(c.endedAt) >= pause {
		c.latest.isRunning, c.situation = true, situation
		go c.run(ask)
	}
	return c.latest
}

func (c *check[T]) run(ask func(context.Context) (T, error)) {
	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()
	value, err := ask(ctx)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("no answer within %d s", checkTimeout/time.Second)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endedAt = time.Now()
	c.latest.isRunning, c.latest.err = false, err
	if err == nil {
		c.latest.value, c.latest.at = value, c.endedAt
	}
}
