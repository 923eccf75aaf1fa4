// Package user_test tests replicated state of a schema between versions.
package user_test

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"testing"

	appv1 "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/42c61fe9/user/gen/app/v1"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"
)

// recorded is the content of state.json: a message, and the changes with which a member of the
// released version has published it.
type recorded struct {
	Load  json.RawMessage
	Delta state.Delta
}

// TestStateOfReleasedMember reads state from a member of the released version, and writes the
// same state for it.
func TestStateOfReleasedMember(t *testing.T) {
	content, err := os.ReadFile("state.json")
	if err != nil {
		t.Fatal(err)
	}
	var r recorded
	if err := json.Unmarshal(content, &r); err != nil {
		t.Fatal(err)
	}
	load := new(appv1.Load)
	if err := wirejson.Unmarshal(r.Load, load); err != nil {
		t.Fatal(err)
	}
	own := appv1.NewLoadReplica()
	if err := own.Set(load); err != nil {
		t.Fatal(err)
	}
	delta, err := own.DeltaSince(0)
	if err != nil {
		t.Fatal(err)
	}
	if os.Getenv("COMPAT_RECORD") != "" && len(r.Delta.Changes) == 0 {
		r.Delta = delta
		if content, err = json.MarshalIndent(r, "", "  "); err == nil {
			err = os.WriteFile("state.json", append(content, '\n'), 0o666)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	other := appv1.NewLoadReplica()
	if _, err := other.Apply("n1", &r.Delta); err != nil {
		t.Fatal(err)
	}
	if got, _ := other.Of("n1"); !load.Equal(got) {
		t.Errorf("the state has another meaning: %+v, want %+v", got, load)
	}
	if now, before := contents(delta), contents(r.Delta); !maps.EqualFunc(now, before, equal) {
		t.Errorf("the state is sent as\n%+v, and was sent as\n%+v", now, before)
	}
}

// contents returns the changes by slot, without their versions, which depend on their order.
func contents(d state.Delta) map[state.Slot]state.Change {
	changes := make(map[state.Slot]state.Change)
	for _, c := range d.Changes {
		c.Version = 0
		changes[c.Slot] = c
	}
	return changes
}

func equal(a, b state.Change) bool {
	sameValue := bytes.Equal(a.Value, b.Value)
	a.Value, b.Value = nil, nil
	return sameValue && reflect.DeepEqual(a, b)
}
