package topic_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestSimulatedPublishRefusesWhatSubscribersCannotDecode(t *testing.T) {
	w := newWorld(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	sender, lists := w.Node("n0"), topic.New[wire.ListValue]("t")
	encodedLists := topic.Encoded("t", "", "google.protobuf.ListValue")
	got := transcript(t, w.Node("n1"), lists, func(*wire.ListValue) string { return "list" })
	w.run(5 * time.Second)
	nested := func(lists int) *wire.ListValue { // each list is in a Value
		list := &wire.ListValue{}
		for range lists {
			list = &wire.ListValue{Values: []wire.Value{{Kind: &wire.Value_ListValue{ListValue: list}}}}
		}
		return list
	}
	cut := &wire.ListValue{Values: []wire.Value{{Kind: &wire.Value_StringValue{StringValue: "café"[:4]}}}}
	set, name := new(hearsayv1.OwnerPart).ProtoDescriptor()
	for _, c := range []struct {
		err  error
		want string
	}{
		{publish(sender, lists, cut), "between characters"},
		{publish(sender, lists, nested(5001)), "nested messages"},
		{publish(sender, encodedLists, new(cut.AppendTo(nil))), "not UTF-8"},
		{publish(sender, encodedLists, new(nested(5001).AppendTo(nil))), "too many messages"},
		{publish(sender, encodedLists, &[]byte{0x0a, 5}), "malformed"},
		{publish(sender, topic.Encoded("t", set, name), new([]byte(strings.Repeat("\x0a\x00", 9)))), "max_items"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("the error is %v, want %q", c.err, c.want)
		}
	}
	dense := &wire.ListValue{Values: make([]wire.Value, 1000)}
	must(t, errors.Join(publish(sender, lists, dense), publish(sender, encodedLists, new(nested(5000).AppendTo(nil)))))
	w.run(5 * time.Second)
	if want := []string{"list", "list"}; !slices.Equal(*got, want) {
		t.Errorf("got %q, want %q", *got, want)
	}
}
