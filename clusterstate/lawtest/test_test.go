package lawtest

import (
	"math/rand/v2"
	"testing"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestGeneratedHandlesFollowTheLaws(t *testing.T) {
	testenv.Slow(t)
	Test[after.Control](t, after.NewControlState)
}

func TestWrongRulesAreNoticed(t *testing.T) {
	type ban = clusterstate.Field[*after.Ban]
	until := func(b *after.Ban) *wire.Timestamp { return b.Until }
	byUntil := func(b *after.Ban) any { return b.Until }
	bans := func(f ban) func(*after.ControlState, *clusterstate.Binding) {
		return func(s *after.ControlState, b *clusterstate.Binding) { s.Bans = clusterstate.NewMap[string](b, f) }
	}
	for _, c := range []struct {
		name, field string
		spoil       func(*after.ControlState, *clusterstate.Binding)
	}{
		{"nothing", "bans", bans(ban{Number: 2, IsMax: true, IsByExpiry: true, Expires: until})},
		{"never as the worst", "bans", bans(ban{Number: 2, IsMax: true, By: byUntil, Expires: until})},
		{"last for max", "bans", bans(ban{Number: 2, Expires: until})},
		{"min for max", "bans", bans(ban{Number: 2, IsMin: true, IsByExpiry: true, Expires: until})},
		{"no by", "bans", bans(ban{Number: 2, IsMax: true, Expires: until})},
		{"no expiry", "bans", bans(ban{Number: 2, IsMax: true, By: byUntil})},
		{"max for last", "level", func(s *after.ControlState, b *clusterstate.Binding) {
			s.Level = clusterstate.NewValue(b, clusterstate.Field[after.Level]{Number: 6, IsMax: true})
		}},
		{"no max_bytes", "banner", func(s *after.ControlState, b *clusterstate.Binding) {
			s.Banner = clusterstate.NewValue(b, clusterstate.Field[string]{Number: 4})
		}},
	} {
		random, fields := fieldsOf[after.Control](t, func(store *clusterstate.Store) *after.ControlState {
			s := after.NewControlState(store)
			c.spoil(s, clusterstate.Bind(store, "test.Control"))
			return s
		})
		for _, f := range fields {
			if string(f.descriptor.Name()) != c.field {
				continue
			}
			if err := f.check(rand.New(rand.NewPCG(random, 0))); (err == nil) != (c.name == "nothing") {
				t.Errorf("%s: the error is %v", c.name, err)
			}
		}
	}
}
