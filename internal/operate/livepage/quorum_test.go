package livepage

import (
	"context"
	"encoding/json"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum"
)

func TestQuorumIsReadWithoutWaiting(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		answers := make(chan json.RawMessage)
		source := &QuorumSource{Status: func(context.Context) (json.RawMessage, error) { return <-answers, nil }}
		answer := func(encoded json.RawMessage) {
			answers <- encoded
			synctest.Wait()
		}
		var recorder frame.Recorder
		want := func(when string, status *frame.Quorum, wantNew bool) {
			t.Helper()
			if f, isNew := recorder.Next(frame.Sample{Quorum: source.Read()}); !reflect.DeepEqual(f.Quorum, status) || isNew != wantNew {
				t.Errorf("%s: %+v, new: %v; want %+v, %v", when, f.Quorum, isNew, status, wantNew)
			}
		}
		ready, err := json.Marshal(quorum.Status{State: quorum.StateReady, Leader: "a", Candidates: 2, Voters: []quorum.Voter{{Member: "a", Zone: "east", Present: true}}})
		if err != nil {
			t.Fatal(err)
		}
		shown := &frame.Quorum{State: "ready", Leader: "a", Candidates: 2, Voters: []frame.Voter{{Member: "a", Zone: "east", Present: true}}}

		want("at first", nil, true)
		answer(ready)
		want("after the answer", shown, true)
		for range 10 { // a second request would never end, and fail the test
			time.Sleep(quorumInterval)
			want("during a slow request", shown, false)
		}
		answer(ready)
		time.Sleep(time.Hour)
		want("for the next viewer", nil, true)
		answer(nil)
		want("without a quorum", nil, false)
	})
}
