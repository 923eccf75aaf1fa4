package presence

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"

	presencev1 "golden.test/presence/v1"
)

// This file tests the rules that the schema reference gives for generated structs.

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectJSON(t *testing.T, m wirejson.Message, want string) {
	t.Helper()
	if got, err := wirejson.Marshal(m); err != nil || string(got) != want {
		t.Errorf("got %s, want %s: %v", got, want, err)
	}
}

func TestAssignedValuesAreSent(t *testing.T) {
	expectJSON(t, &presencev1.Scalars{AUint32: new(uint32(5))}, `{"aUint32":5}`)
	expectJSON(t, &presencev1.Scalars{AString: new(""), SomeBytes: []byte{}}, `{"aString":"","someBytes":""}`)
	expectJSON(t, &presencev1.Job{Result: &presencev1.Job_Text{Text: "visa"}}, `{"text":"visa"}`)
	expectJSON(t, &presencev1.Job{Result: &presencev1.Job_Count{}}, `{"count":"0"}`)
}

func TestCaseThatWasAssignedLastIsSent(t *testing.T) {
	var job presencev1.Job
	check(t, job.Unmarshal((&presencev1.Job{Result: &presencev1.Job_Text{Text: "card"}}).AppendTo(nil)))
	job.Result = &presencev1.Job_Count{Count: 7}
	job.Result = &presencev1.Job_Text{Text: "card"}
	expectJSON(t, &job, `{"text":"card"}`)
}

func TestDecodingKeepsEarlierResults(t *testing.T) {
	var job presencev1.Job
	var kept [][]presencev1.Scalars
	for _, item := range []string{"tea", "jam"} {
		check(t, job.Unmarshal((&presencev1.Job{List: []presencev1.Scalars{{AString: &item}}}).AppendTo(nil)))
		kept = append(kept, job.List)
	}
	if got := fmt.Sprint(kept); got != `[[Scalars{AString: "tea"}] [Scalars{AString: "jam"}]]` {
		t.Errorf("the loop has kept %s", got)
	}
}

func TestMessageCanBeReplacedByItsPartOrItsParent(t *testing.T) {
	inner := &presencev1.Job{Name: new("inner")}
	outer := &presencev1.Job{Name: new("outer"), Rest: &presencev1.Job_Next{Next: inner}}
	inner.CopyFrom(outer)
	expectJSON(t, inner, `{"name":"outer","next":{"name":"inner"}}`)
	inner.CopyFrom(inner.GetNext())
	expectJSON(t, inner, `{"name":"inner"}`)
}

func TestGettersAreSafeOnNil(t *testing.T) {
	for _, job := range []*presencev1.Job{nil, {}, {Result: (*presencev1.Job_Detail)(nil)}, {Result: &presencev1.Job_Count{Count: 1}}} {
		if job.GetDetail().GetAString() != "" || job.GetOne().GetAColour() != 0 || job.GetNext().GetList() != nil || job.GetNamed()["a"].GetName() != "" {
			t.Errorf("a getter of %v returns a value", job)
		}
	}
	job := &presencev1.Job{Name: new("a"), Result: &presencev1.Job_Detail{Detail: &presencev1.Scalars{AnInt32: new(int32(-3))}}}
	if job.GetName() != "a" || job.GetDetail().GetAnInt32() != -3 || job.GetResult() != job.Result || job.GetText() != "" {
		t.Errorf("the getters of %v return other values", job)
	}
}

func TestMessagesPrintTheirValues(t *testing.T) {
	job := &presencev1.Job{
		Name: new("a\n"), Result: &presencev1.Job_Count{}, Rest: (*presencev1.Job_Next)(nil),
		List:  []presencev1.Scalars{{AColour: new(presencev1.ColourRed), SomeBytes: []byte{}}, {ABool: new(false), SomeBytes: []byte{0}}},
		Named: map[string]*presencev1.Job{"b": nil, "a": {One: &presencev1.Scalars{}}},
	}
	const want = `Job{Name: "a\n", Count: 0, List: [{SomeBytes: "", AColour: Red}, {ABool: false, SomeBytes: "\x00"}], Named: {"a": {One: {}}, "b": {}}}`
	for _, got := range []string{job.String(), fmt.Sprint(job), fmt.Sprintf("%+v", *job)} {
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	offer := presencev1.Offer{End: &presencev1.Offer_Until{Until: wire.NewTimestamp(time.Unix(60, 0))}}
	check(t, offer.Unmarshal(append(offer.AppendTo(nil), 0xf8, 0x7f, 1)))
	if got := offer.String(); got != "Offer{Until: 1970-01-01T00:01:00Z, unknown: 3 bytes}" {
		t.Errorf("got %s", got)
	}
	if got := job.GetOne().String(); got != "<nil>" {
		t.Errorf("nil prints as %s", got)
	}
}

func TestLongListOfWideOneofsDecodes(t *testing.T) {
	job := &presencev1.Job{Named: map[string]*presencev1.Job{}, List: slices.Repeat([]presencev1.Scalars{{}}, 5000)}
	for i := range 5000 {
		job.Named[fmt.Sprint(i)] = &presencev1.Job{Rest: &presencev1.Job_ABool{}}
	}
	var decoded presencev1.Job
	check(t, decoded.Unmarshal(job.AppendTo(nil)))
	if !decoded.Equal(job) {
		t.Error("the decoded message differs")
	}
}

func TestSetterOfEmptyValueMakesItPresent(t *testing.T) {
	own := presencev1.NewJobReplica()
	check(t, own.SetName(""))
	check(t, own.SetSomeBytes(nil))
	expectJSON(t, own.Own(), `{"name":"","someBytes":""}`)
	check(t, own.ClearName())
	check(t, own.ClearRest())
	expectJSON(t, own.Own(), `{}`)
}

func TestSetterOfNilCaseClearsTheOneof(t *testing.T) {
	own := presencev1.NewJobReplica()
	check(t, own.SetText("a"))
	check(t, own.SetDetail(nil))
	expectJSON(t, own.Own(), `{}`)
}

func TestClearedOneofNamesTheCaseThatWasSet(t *testing.T) {
	own := presencev1.NewJobReplica()
	next, stop := own.Follow()
	defer stop()
	expect := func(err error, field presencev1.JobField, isDeleted bool) {
		t.Helper()
		check(t, err)
		if change, _ := next(); change.Field != field || change.Deleted != isDeleted {
			t.Errorf("got %+v, want %v with Deleted %v", change, field, isDeleted)
		}
	}
	expect(own.SetCount(1), presencev1.JobFieldCount, false)
	check(t, own.SetDetail(&presencev1.Scalars{})) // the loop misses it
	expect(own.ClearResult(), presencev1.JobFieldCount, true)
	expect(own.SetCount(1), presencev1.JobFieldCount, false)
	expect(own.SetText("a"), presencev1.JobFieldText, false)
	expect(own.ClearResult(), presencev1.JobFieldText, true)
}

func TestRedactedFieldsAreNotPrinted(t *testing.T) {
	login := &presencev1.Login{User: new("ann"), Password: new("secret"), Proof: &presencev1.Login_Token{Token: []byte("secret")}}
	login.Drift = math.Copysign(0, -1)
	for _, format := range []string{"%v", "%+v", "%#v", "%s"} {
		if got := fmt.Sprintf(format, login); got != `Login{User: "ann", Password: [redacted], Token: [redacted], Drift: -0}` {
			t.Errorf("%s prints %s", format, got)
		}
	}
}

func TestFieldsWithTheNamesOfMethodsArePrinted(t *testing.T) {
	report := presencev1.Report{Format: new("csv"), Password: new("secret")}
	label := presencev1.Label{String: new("tea"), Password: new("secret")}
	for want, forms := range map[string][]any{
		`Report{Format: "csv", Password: [redacted]}`: {report, &report, []presencev1.Report{report}, map[int]*presencev1.Report{1: &report}},
		`Label{String: "tea", Password: [redacted]}`:  {label, &label, []presencev1.Label{label}, map[int]*presencev1.Label{1: &label}},
		"<nil>": {(*presencev1.Report)(nil), (*presencev1.Label)(nil)},
	} {
		for _, form := range forms {
			for _, format := range []string{"%v", "%+v", "%#v", "%s"} {
				if got := fmt.Sprintf(format, form); !strings.Contains(got, want) {
					t.Errorf("%s of a %T prints %s", format, form, got)
				}
			}
		}
	}
}
