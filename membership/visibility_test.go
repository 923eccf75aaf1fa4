package membership

import (
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Each case adds the condition of one rule to those of the cases below it. The first
// rule that applies decides, so each case has the status of the rule that it adds.
func TestVisibilityRulesHaveAnOrderOfPrecedence(t *testing.T) {
	s := newDetectorBench(t, 6)
	v, x := &s.views, s.members[1]
	for _, rule := range []struct {
		condition string
		add       func()
		want      Status
	}{
		{"up", func() {}, StatusUp},
		{"accused by three members", func() {
			for accuser := range uint64(3) {
				accuse(t, v.table, x, accuser+1)
			}
		}, StatusSuspect},
		{"accused by one member for less than a period", func() {
			merge(t, v.table, "m1", refute)
			accuse(t, v.table, x, 1)
			v.watch(x).hiddenUntil = Never
		}, StatusUp},
		{"flapping", func() { v.watch(x).suspectUntil = Never }, StatusSuspect},
		{"leaving", func() {
			merge(t, v.table, "m1", refute)
			merge(t, v.table, "m1", func(r *hearsayv1.NodeRecord) {
				r.Version, r.Owner = 2, ownerAt(2, hearsayv1.NodeStatusLeaving).AppendTo(nil)
			})
		}, StatusLeaving},
		{"returning", func() {
			merge(t, v.table, "m1", func(r *hearsayv1.NodeRecord) {
				r.Version, r.Owner = 3, ownerAt(3, hearsayv1.NodeStatusReturning).AppendTo(nil)
			})
		}, StatusDead},
		{"dead", func() { merge(t, v.table, "m1", kill) }, StatusDead},
		{"dead, and it knows that itself", func() { v.watch(x).pendingUntil = Never }, StatusDead},
		{"dead, but the death is pending", func() {
			merge(t, v.table, "m1", func(r *hearsayv1.NodeRecord) {
				r.Version, r.Owner = 4, ownerAt(4, hearsayv1.NodeStatusUp).AppendTo(nil)
			})
		}, StatusUp},
		{"this node is isolated", func() { v.isolation.isOn = true }, StatusDead},
		{"removed, and this node is isolated", func() {
			v.watches.Remove(x.Key())
			merge(t, v.table, "m1", func(r *hearsayv1.NodeRecord) { r.Verdict = hearsayv1.VerdictRemoved })
		}, StatusRemoved},
		{"quarantined", func() {
			if _, err := v.quarantine.set(QuarantineTarget{ID: "m1"}, Never); err != nil {
				t.Fatal(err)
			}
		}, StatusUnknown},
	} {
		rule.add()
		if got := v.status(x); got != rule.want {
			t.Errorf("%s: the status is %v, want %v", rule.condition, got, rule.want)
		}
	}
	if got := v.status(v.table.Self()); got != StatusUp {
		t.Errorf("the isolated node sees itself as %v", got)
	}
}
