package shardedtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// parse returns the history of the key "k". Each operation has its beginning, its end, its kind, and its word or value, in
// which "-" is empty. The sign ? after a kind stands for no answer, and ! for a refusal.
func parse(t *testing.T, text string) *History {
	h := &History{records: map[string][]*record{}}
	kinds := map[string]Kind{"read": Read, "append": Append, "put": Put, "delete": Delete}
	for line := range strings.SplitSeq(text, ",") {
		r := &record{Operation: Operation{Key: "k"}, member: "n0", outcome: done}
		var kind, argument string
		if _, err := fmt.Sscan(line+" -", &r.from, &r.to, &kind, &argument); err != nil {
			t.Fatal(line, err)
		}
		r.from, r.to, argument = r.from*time.Second, r.to*time.Second, strings.Trim(argument, "-")
		switch kind[len(kind)-1] {
		case '?':
			r.outcome = perhaps
		case '!':
			r.outcome = notDone
		}
		if r.Kind = kinds[strings.Trim(kind, "?!")]; kind == "excuse" {
			h.Excuse("k", r.from, r.to)
			continue
		} else if r.Kind == Read {
			r.value = argument
		} else {
			r.Word = argument
		}
		h.records["k"] = append(h.records["k"], r)
	}
	return h
}

func TestPossibleHistoriesPass(t *testing.T) {
	for name, text := range map[string]string{
		"one client":                      "1 2 append a., 3 4 append b., 5 6 read a.b., 7 8 put c., 9 10 read c., 11 12 delete, 13 14 read",
		"concurrent appends":              "1 4 append a., 2 3 append b., 5 6 read b.a.",
		"a read during a change":          "1 6 put a., 2 3 read, 4 5 read a.",
		"a late unanswered append":        "1 2 append? a., 3 4 append b., 5 6 read b., 7 8 read b.a.",
		"a late unanswered delete":        "1 2 delete?, 3 4 put a., 5 6 read a., 7 8 append b., 9 10 read b.",
		"a refused change":                "1 2 put a., 3 4 delete!, 5 6 read a.",
		"an excused loss":                 "1 2 put a., 3 4 excuse, 5 6 append b., 7 8 read b.",
		"an excused return":               "1 2 put a., 3 4 delete, 5 6 excuse, 7 8 read a.",
		"several losses in one excuse":    "1 2 put a., 3 10 excuse, 4 5 read, 6 7 read a., 8 9 read",
		"a loss in excuses that overlap":  "1 2 put a., 3 6 excuse, 5 12 excuse, 4 4 excuse, 7 8 read, 9 10 read a.",
		"an excuse that takes no time":    "1 2 put a., 3 3 excuse, 4 5 read",
		"an excuse that was not required": "1 2 put a., 3 4 excuse, 5 6 read a.",
	} {
		if _, err := parse(t, text).Check(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestImpossibleHistoriesAreRefused(t *testing.T) {
	for name, text := range map[string]string{
		"a lost append":                      "1 2 append a., 3 4 append b., 5 6 read b.",
		"a lost last append":                 "1 2 append a., 3 4 append b., 5 6 read a.",
		"an empty read":                      "1 2 put a., 3 4 read, 5 6 read a.",
		"a stale read":                       "1 2 put a., 3 4 put b., 5 6 read a.",
		"a wrong order":                      "1 2 append a., 3 4 append b., 5 6 read b.a.",
		"a deleted key returns":              "1 2 put a., 3 4 delete, 5 6 read a.",
		"an append made twice":               "1 2 append a., 3 4 read a.a.",
		"a put made twice":                   "1 9 put a., 2 3 read a., 4 5 put b., 10 11 read a.",
		"a put that appends":                 "1 2 put a., 3 4 put b., 5 6 read a.b.",
		"a refused change is made":           "1 2 append! a., 3 4 read a.",
		"a refused delete is made":           "1 2 put a., 3 4 delete!, 5 6 read",
		"an unanswered change is undone":     "1 2 append? a., 3 4 read a., 5 6 read",
		"an unanswered delete is made twice": "1 2 delete?, 3 4 put a., 5 6 read, 7 8 put b., 9 10 read",
		"an unanswered delete is early":      "1 2 put a., 3 4 read, 5 6 delete?",
		"a read of the future":               "1 2 read a., 3 4 put? a.",
		"a word of nobody":                   "1 2 read x.",
		"a part of a word":                   "1 2 put ab., 3 4 read ab",
		"a loss before an excuse":            "1 2 put a., 3 4 read, 5 6 excuse",
		"a loss after an excuse":             "1 2 excuse, 3 4 put a., 5 6 read",
		"a lost append after an excuse":      "1 2 put a., 3 4 excuse, 5 6 append b., 7 8 read a.",
		"a second loss after an excuse":      "1 2 put a., 3 4 excuse, 5 6 read, 7 8 read a.",
		"a refused change in an excuse":      "1 9 excuse, 2 3 append! a., 4 5 read a.",
		"an append made twice in an excuse":  "1 9 excuse, 2 3 append a., 4 5 read a.a.",
	} {
		if _, err := parse(t, text).Check(); err == nil {
			t.Errorf("%s: no error for %s", name, text)
		}
	}
}

func TestErrorShowsFirstImpossibleAnswer(t *testing.T) {
	_, err := parse(t, "1 2 put a., 3 9 append b., 4 5 read, 6 7 read a., 20 21 read x.").Check()
	want := `key "k" at 5.000s: no order of the operations explains the responses:
    1.000s to   2.000s at n0: put a.: done
    3.000s to   9.000s at n0: append b.: done
>   4.000s to   5.000s at n0: read: ""`
	if err == nil || err.Error() != want {
		t.Errorf("got %v\nwant %s", err, want)
	}
}

func TestSummaryCountsExcuses(t *testing.T) {
	got, err := parse(t, "1 2 put a., 3 6 excuse, 4 5 read, 7 8 put? b., 9 10 read").Check()
	if want := (Summary{Operations: 4, Confirmed: 3, Excused: 1, Keys: 1, ExcusedKeys: 1, DeviantKeys: 1}); got != want || err != nil {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
}

func TestErrorOfClientDecidesOutcome(t *testing.T) {
	for cause, isPossible := range map[error]bool{errors.New("no answer"): true, fmt.Errorf("refused: %w", hearsay.ErrNotCalled): false} {
		var h History
		var value string
		_ = h.Do("n0", Put, "k", func(op Operation) (string, error) { value = op.Word; return "", cause })
		_ = h.Do("n0", Read, "k", func(Operation) (string, error) { return value, nil })
		if _, err := h.Check(); (err == nil) != isPossible {
			t.Errorf("a change is read after %q: %v", cause, err)
		}
	}
}

// A search that tries the subsets or the orders of the unanswered changes would never end.
func TestManyUnansweredChangesAreJudged(t *testing.T) {
	var text strings.Builder
	for i := range 300 {
		fmt.Fprintf(&text, "%d %[1]d append? a%[1]d., %[1]d %[1]d put? p%[1]d., %[1]d %[1]d delete?, ", i)
	}
	if _, err := parse(t, text.String()+"400 401 put x., 402 403 put y., 404 405 read x.").Check(); err == nil {
		t.Error("a stale read has passed")
	}
}

// Requests pile up during a fault, and are answered together. A search that tries the subsets of the reads would never end.
func TestManyConcurrentReadsAreJudged(t *testing.T) {
	var text, value strings.Builder
	for i := range 100 {
		fmt.Fprintf(&value, "%d.", i)
		fmt.Fprintf(&text, "%d 300 append %[1]d., %d 300 read %s, 200 300 read 0., ", i, 200-i, &value)
	}
	if _, err := parse(t, text.String()+"400 401 read "+value.String()).Check(); err != nil {
		t.Error(err)
	}
	if _, err := parse(t, text.String()+"400 401 read -").Check(); err == nil {
		t.Error("a loss has passed")
	}
}

// The shortcuts of the judge change no verdict.
func TestJudgeAgreesWithSearchOfAllOrders(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(0), 0))
	verdicts := map[bool]int{}
	for range 5000 {
		var records []*record
		values := []string{""}
		for i := range 7 {
			from := time.Duration(2*i + random.IntN(2))
			r := &record{Operation: Operation{Kind: Kind(random.IntN(6) % 5 % 4)}, interval: interval{from, from + time.Duration(random.IntN(6))}}
			r.outcome = []outcome{done, done, done, perhaps, perhaps, notDone}[random.IntN(6)]
			recent := values[len(values)-1-random.IntN(min(len(values), 3))]
			if r.Kind == Append || r.Kind == Put {
				r.Word = fmt.Sprint(i, wordEnd)
			}
			if r.Kind == Read {
				r.value, r.outcome = recent, done
			} else {
				values = append(values, apply(r, recent))
			}
			records = append(records, r)
		}
		want := hasOrder(slices.DeleteFunc(slices.Clone(records), func(r *record) bool { return r.outcome == notDone }), "")
		if err := judge(records, nil); (err == nil) != want {
			t.Fatalf("%q: got %v, although possible is %t", records, err, want)
		}
		verdicts[want]++
	}
	if min(verdicts[true], verdicts[false]) < 1000 {
		t.Errorf("the verdicts are one-sided: %v", verdicts)
	}
}

func apply(r *record, value string) string {
	if r.Kind == Read || r.Kind == Append {
		return value + r.Word
	}
	return r.Word
}

// hasOrder is the definition of linearizability.
func hasOrder(rest []*record, value string) bool {
	for i, r := range rest {
		isNext := !slices.ContainsFunc(rest, func(other *record) bool { return other.outcome == done && other.to < r.from })
		if isNext && (r.Kind != Read || r.value == value) && hasOrder(slices.Delete(slices.Clone(rest), i, i+1), apply(r, value)) {
			return true
		}
	}
	return !slices.ContainsFunc(rest, func(r *record) bool { return r.outcome == done })
}
