package program

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxNamedSurvivors limits the process IDs in an error.
const maxNamedSurvivors = 8

// survivor is a process that has not ended.
type survivor struct {
	// target is the operand of kill(1): the ID of a process, or the negative one of a group.
	target int
	// isDenied: the agent may not signal it.
	isDenied bool
}

func areAllDenied(all []survivor) bool {
	return len(all) > 0 && !slices.ContainsFunc(all, func(s survivor) bool { return !s.isDenied })
}

// describeSurvivors returns the cause and the remedy for processes that SIGKILL has not ended.
func describeSurvivors(all []survivor) string {
	var targets []string
	for _, s := range all[:min(len(all), maxNamedSurvivors)] {
		targets = append(targets, strconv.Itoa(s.target))
	}
	list := strings.Join(targets, " ")
	if areAllDenied(all) {
		return fmt.Sprintf(`it still runs as another user, and the agent cannot kill it: wait, or run "kill -s KILL -- %s" as root`, list)
	}
	return fmt.Sprintf("it still runs after SIGKILL, as process %s: look for a disk or a mount that hangs", list)
}
