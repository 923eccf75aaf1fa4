package reportcalls

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	reportsv1 "github.com/hearsay-gossip/hearsay/internal/node/reportcalls/gen/hearsay/reports/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/state"
)

// askTimeout is how long a crashed member can delay a survey.
const askTimeout = 2 * time.Second

// Question is the body of /v1/reports.
type Question struct {
	// Prefixes selects each library whose name begins with one of them.
	Prefixes []string `json:"prefixes"`
	// Members are asked, or all members if it is empty.
	Members []string `json:"members,omitempty"`
	// Timeout is how long the client waits for the survey, or 0 if that is unknown. It travels in a header.
	Timeout time.Duration `json:"-"`
}

// patience returns how long to wait for members. It leaves an impatient client the time to get the answers of the others.
func (q Question) patience() time.Duration {
	if q.Timeout <= 0 {
		return askTimeout
	}
	return min(askTimeout, q.Timeout/5*4)
}

// Survey is the answer of /v1/reports. A member that does not serve the method is neither in Answered nor in Silent.
type Survey struct {
	// Reports are in the order of their members.
	Reports []Report `json:"reports"`
	// Answered has the members that have sent their reports, which may be none.
	Answered []string `json:"answered"`
	// Silent has the members that have given no valid answer in time.
	Silent []string `json:"silent,omitempty"`
}

// Report is the latest report of one library on one member.
type Report struct {
	Member   string             `json:"member"`
	Library  string             `json:"library"`
	Gauges   map[string]float64 `json:"gauges,omitempty"`
	Findings []hearsay.Finding  `json:"findings,omitempty"`
}

// Ask calls members for their reports. It fails only if it cannot call at all, or if ctx ends.
func Ask(ctx context.Context, node *hearsay.Node, q Question) (Survey, error) {
	if node.Observer() {
		return Survey{}, hearsay.ErrObserver
	}
	survey := Survey{Reports: []Report{}, Answered: []string{}}
	members := q.Members
	if len(members) == 0 {
		if !mayHaveResponders(node) {
			return survey, node.Err()
		}
		members = methods.Everybody(node.View())
	}
	asking, cancel := node.WithTimeout(ctx, q.patience())
	defer cancel()
	request := reportsv1.Request{Prefixes: q.Prefixes}
	answers, err := node.Call(asking, method, request.AppendTo(nil), members...)
	if len(answers) == 0 || ctx.Err() != nil {
		return Survey{}, cmp.Or(ctx.Err(), err)
	}
	for _, a := range answers {
		survey.add(a)
	}
	return survey, nil
}

var placementType = state.TypeID(hearsayv1.NewPlacementStateReplica().TypeName())

// IsPlacement reports whether a part of a member's state is that of placements, which every map has.
func IsPlacement(t hearsay.EncodedState) bool { return t.TypeID == placementType }

// mayHaveResponders reports whether any member gossips a quorum or a placement. It spares other clusters the calls.
func mayHaveResponders(node *hearsay.Node) bool {
	for m := range node.View().Members() {
		types, _ := node.StateOf(m.ID) // a member that has just gone has none
		for _, t := range types {
			if IsPlacement(t) || unlinked.LineageIn(t.TypeID, t.Message) != (unlinked.Lineage{}) {
				return true
			}
		}
	}
	return false
}

func (s *Survey) add(a hearsay.Answer[[]byte]) {
	if errors.Is(a.Err, hearsay.ErrNoHandler) {
		return
	}
	var response reportsv1.Response
	if a.Err != nil || response.Unmarshal(a.Response) != nil {
		s.Silent = append(s.Silent, a.Member)
		return
	}
	s.Answered = append(s.Answered, a.Member)
	for _, message := range response.Reports {
		s.Reports = append(s.Reports, reportOf(a.Member, message))
	}
}

// reportOf drops the gauges that JSON cannot express.
func reportOf(member string, message reportsv1.Report) Report {
	r := Report{Member: member, Library: message.Library, Gauges: message.Gauges}
	maps.DeleteFunc(r.Gauges, func(_ string, value float64) bool { return math.IsNaN(value) || math.IsInf(value, 0) })
	for _, f := range message.Findings {
		r.Findings = append(r.Findings, hearsay.Finding{Kind: f.Kind, Nodes: []string{member}, Problem: f.Problem, Remedy: f.Remedy})
	}
	return r
}
