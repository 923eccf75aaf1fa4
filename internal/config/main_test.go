package config_test

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

func TestMain(m *testing.M) {
	config.RealAgent = func() []config.Setting { return new(settings.Agent).Table() }
	m.Run()
}
