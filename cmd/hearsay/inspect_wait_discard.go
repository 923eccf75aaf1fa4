package main

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
)

// This file has "hearsay wait -safe-to-discard". Unlike the conditions in wait.go, it cannot be read from a view: the queried
// member asks all others, and decides.

func (c *waitCondition) checkDiscardFlags() error {
	switch {
	case len(c.discarded) == 0 && len(c.abandoned) > 0:
		return cli.Usagef("-abandon needs -safe-to-discard: name the members whose volumes are to go")
	case len(c.discarded) == 0:
		return nil
	case c.file != "":
		return cli.Usagef("-safe-to-discard asks a member that stays: run it on that member's host, without -config")
	}
	if err := discard.CheckMembers(c.discarded); err != nil {
		return cli.Usagef("-safe-to-discard: %v", err)
	}
	return nil
}

// waitSafeToDiscard asks the member until the condition holds, or up to a deadline. command ends with an interrupt.
func (c *waitCondition) waitSafeToDiscard(command context.Context, deadline time.Time) error {
	node, err := c.host.newClient(c.admin)
	if err != nil {
		return err
	}
	defer node.Close()
	// The member gives its reason at the deadline, so the request must last longer.
	ctx, cancel := context.WithDeadline(command, deadline.Add(defaultTimeout))
	defer cancel()
	for {
		err := node.WaitSafeToDiscard(ctx, c.discarded, max(time.Until(deadline), waitInterval), c.abandoned...)
		if err == nil {
			return nil
		}
		if final := c.finalRefusal(err); final != nil {
			return final
		}
		select { // an agent that restarts does not answer for a while
		case <-command.Done():
			return context.Cause(command)
		case <-time.After(min(time.Until(deadline), waitInterval)):
		}
		if time.Now().Before(deadline) {
			continue
		}
		if refusal, isRefused := errors.AsType[*admin.Error](err); isRefused {
			return c.timedOut(errors.New(terminal.Printable(refusal.Message))) // it has texts of other members
		}
		return c.timedOut(withRemedy(c.admin, err))
	}
}

// finalRefusal returns the command's error if asking again cannot help, and otherwise nil.
func (c *waitCondition) finalRefusal(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return withRemedy(c.admin, err)
	}
	refusal, isRefused := errors.AsType[*admin.Error](err)
	if !isRefused {
		return nil
	}
	switch refusal.Code {
	case admin.CodeTimeout, admin.CodeEnded, admin.CodeStopping, admin.CodeBusy:
		return nil
	case admin.CodeBadRequest:
		return cli.Usagef("%v", err)
	case admin.CodeNotFound:
		return withRemedy(c.admin, err)
	case admin.CodeObserver:
		return errors.New("keep the volumes: the node is only an observer: ask a member that stays")
	}
	return err
}
