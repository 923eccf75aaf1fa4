package checks

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// secondCheck matches the beginning of another short form within a URL or a command line.
var secondCheck = regexp.MustCompile(`[,;]\s*[\w.@+-]+=(https?://|tcp://|ttl:|\.?/)`)

// LogLikelyMistakes logs valid checks that probably do not mean what they say. services are those of the member.
func LogLikelyMistakes(log *slog.Logger, checks []settings.Check, services []string) {
	for _, c := range checks {
		if secondCheck.MatchString(c.HTTP + c.Program) {
			log.Warn(`this is one check, but it looks like several: write a list like ["a=TARGET", "b=TARGET"], or repeat -health-check`, "check", c.Name)
		}
		if seemsMeantForOneOf(c, services) {
			log.Warn("the check has the name of a service, but covers the member with all its services: "+narrowing(c)+"; or else rename it", "check", c.Name)
		}
	}
	if names := UnknownServices(checks, services); len(names) > 0 {
		log.Warn("agent.checks names services that the agent does not have: correct the names, or add the services", "services", names)
	}
}

// UnknownServices returns the services that checks name, and that are not among some. They may register themselves later.
func UnknownServices(checks []settings.Check, services []string) (names []string) {
	for _, c := range checks {
		names = append(names, c.Services...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Contains(services, name) })
}

func seemsMeantForOneOf(c settings.Check, services []string) bool {
	return len(c.Services) == 0 && len(services) > 1 && slices.Contains(services, c.Name)
}

func narrowing(c settings.Check) string {
	return fmt.Sprintf("to cover only %s, write %[1]s@%[1]s= instead of %[1]s=, or add services: [%[1]s]", c.Name)
}

// offeredServices returns the names of the node's services that are not unhealthy.
func (m *Monitor) offeredServices() (names []string) {
	self, _ := m.cfg.Node.View().Get(m.cfg.Node.ID())
	for _, s := range self.Services {
		names = append(names, s.Name)
	}
	return names
}
