package gossiper_test

import (
	"strings"
	"testing"
	"time"

	"github.com/golang/mock/gomock"

	"github.com/hearsay-gossip/hearsay/gen/mocks/mockgossiper"
	"github.com/hearsay-gossip/hearsay/gen/mocks/mocktransport"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/membership"
)

func validConfig(t *testing.T) gossiper.Config {
	ctrl := gomock.NewController(t)
	coordinator := mockgossiper.NewMockCoordinator(ctrl)
	coordinator.EXPECT().View().Return(&membership.View{}).AnyTimes()
	return gossiper.Config{
		Transport:    mocktransport.NewMockTransport(ctrl),
		Coordinator:  coordinator,
		Publisher:    mockgossiper.NewMockPublisher(ctrl),
		TickInterval: gossiper.DefaultTickInterval,
	}
}

func TestNewReturnsErrorForInvalidConfig(t *testing.T) {
	tests := []struct {
		name   string
		change func(*gossiper.Config)
		want   string // part of the error; empty if cfg is valid
	}{
		{"valid", func(*gossiper.Config) {}, ""},
		{"no transport", func(c *gossiper.Config) { c.Transport = nil }, "Transport is missing"},
		{"no coordinator", func(c *gossiper.Config) { c.Coordinator = nil }, "Coordinator is missing"},
		{"no publisher", func(c *gossiper.Config) { c.Publisher = nil }, "Publisher is missing"},
		{"zero interval", func(c *gossiper.Config) { c.TickInterval = 0 }, "TickInterval is 0s: set it from 10ms to 10s"},
		{"negative interval", func(c *gossiper.Config) { c.TickInterval = -time.Second }, "TickInterval is -1s"},
		{"interval below the minimum", func(c *gossiper.Config) { c.TickInterval = bounds.MinTickInterval - 1 }, "TickInterval is"},
		{"minimum interval", func(c *gossiper.Config) { c.TickInterval = bounds.MinTickInterval }, ""},
		{"maximum interval", func(c *gossiper.Config) { c.TickInterval = bounds.MaxTickInterval }, ""},
		{"interval above the maximum", func(c *gossiper.Config) { c.TickInterval = bounds.MaxTickInterval + 1 }, "TickInterval is"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			cfg := validConfig(t)
			test.change(&cfg)
			g, err := gossiper.New(cfg)
			switch {
			case test.want == "" && (err != nil || g == nil):
				t.Errorf("New returns %v", err)
			case test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
				t.Errorf("New returns %v, want %q", err, test.want)
			case (err == nil) != (cfg.Validate() == nil):
				t.Error("Validate and New do not agree")
			}
		})
	}
}

func TestValidateReportsAllProblemsAtOnce(t *testing.T) {
	err := gossiper.Config{}.Validate()
	for _, field := range []string{"Transport", "Coordinator", "Publisher", "TickInterval"} {
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%v does not name %s", err, field)
		}
	}
}
