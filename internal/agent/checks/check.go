package checks

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/publishing"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

// The states of a check.
const (
	Pending = "pending"
	Passing = "passing"
	Warning = "warning"
	Failing = "failing"
)

// states has the state for the health of a result. A check without one is pending.
var states = map[hearsay.Health]string{
	hearsay.HealthUnreported: Pending,
	hearsay.HealthHealthy:    Passing,
	hearsay.HealthDegraded:   Warning,
	hearsay.HealthUnhealthy:  Failing,
}

// Check is a check of the configuration.
type Check struct {
	settings.Check
	// directory is that of its program.
	directory string
}

// Prepare returns the checks of a configuration. Their programs and CA files must exist. originOf takes an
// index of all.
func Prepare(all []settings.Check, originOf func(int) settings.Origin) (checks []Check, err error) {
	for i, s := range all {
		c := Check{s, originOf(i).Directory}
		checks = append(checks, c)
		if problem := c.checkFiles(); problem != nil {
			err = errors.Join(err, setting.Wrap(originOf(i).Label, fmt.Errorf("the check %s: %w", s.Name, problem)))
		}
	}
	return checks, err
}

func (c Check) checkFiles() error {
	if c.Program == "" {
		_, err := c.tlsConfig()
		return err
	}
	p, err := program.Parse(c.Program, c.directory)
	if err != nil {
		return err
	}
	return p.Check()
}

func (c Check) kind() string {
	switch {
	case c.HTTP != "":
		return "http"
	case c.TCP != "":
		return "tcp"
	case c.Program != "":
		return "program"
	}
	return "ttl"
}

func (c Check) equal(other Check) bool { return reflect.DeepEqual(c, other) }

func (c Check) subjects() []string {
	if len(c.Services) == 0 {
		return []string{publishing.Member}
	}
	return c.Services
}

// FirstHealth returns the health according to checks that have not run yet.
func FirstHealth(checks []Check, saved publishing.Renewals) publishing.Health {
	first := publishing.Health{}
	for _, c := range checks {
		health := hearsay.HealthUnhealthy
		if r, ok := c.resumed(saved); ok && time.Now().Before(r.ExpiresAt) {
			health = r.Health
		}
		for _, subject := range c.subjects() {
			first.Worsen(subject, health)
		}
	}
	return first
}
