package diagnosis

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
)

func reportOfQuarantines(count int) *Report {
	f, settings := healthy("b"), map[string]string{}
	for i := range count {
		f.View.Quarantines = append(f.View.Quarantines, membership.Quarantine{QuarantineTarget: membership.QuarantineTarget{ID: fmt.Sprint("it's ", i)}})
		settings[fmt.Sprint("a long name of the setting ", i)] = "value"
	}
	return NewReport(f, settings)
}

func TestFirstAnswerFitsItsDatagramAndThePreviousRelease(t *testing.T) {
	for _, limit := range []int{464, 60000} {
		answer, r := reportOfQuarantines(100).Answer(nil, limit), new(hearsayv1.Report)
		got := fmt.Sprint(Combine(healthy("a"), []membership.Answer{{ID: "b", Report: answer}}, 0).Findings)
		isAccepted := r.Unmarshal(answer) == nil && len(r.Findings) <= 32 && len(r.Settings) <= 64
		if len(answer) > limit || !isAccepted || !strings.Contains(got, `release -id 'it'\''s 0'`) || !strings.Contains(got, "b: has more to report") {
			t.Errorf("%d bytes: %s", len(answer), got)
		}
	}
}

func TestWholeReportIsFetchedUnlessItChanges(t *testing.T) {
	const limit = 464
	first := reportOfQuarantines(100)
	for later, want := range map[*Report][]byte{first: first.Whole(), reportOfQuarantines(99): first.Answer(nil, limit)} {
		answers := []membership.Answer{{ID: "b", Report: first.Answer(nil, limit)}}
		isWhole := FetchWhole(answers, func(questions []membership.Question) []membership.Answer {
			return []membership.Answer{{Report: later.Answer(questions[0].Text, limit)}}
		})
		if isWhole != (later == first) || !reflect.DeepEqual(answers[0].Report, want) {
			t.Errorf("got %d bytes and %v, want %d bytes", len(answers[0].Report), isWhole, len(want))
		}
	}
}
