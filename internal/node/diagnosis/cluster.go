package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Diagnosis is the result of a question to all members.
type Diagnosis struct {
	// Findings is empty if nothing is wrong.
	Findings []Finding `json:"findings"`
	// Examined has the IDs of the members that have given a report, sorted.
	Examined []string `json:"examined"`
	// Keys has the keys and certificates of these members, each with its NodeID.
	Keys []transport.Key `json:"keys"`
}

// The settings of a report that have a remedy of their own.
const (
	SettingVersion = "the version of hearsay"
	settingKeys    = "the use of keys"
)

// maxSettings and maxFindings are the limits in the schema.
const (
	maxSettings = 64
	maxFindings = 32
)

// Report returns the encoded report of a node, of at most maxBytes. settings should be equal on all members.
func Report(f Facts, settings map[string]string, maxBytes int) []byte {
	r := hearsayv1.Report{Clock: f.Now.Unix(), Settings: make(map[string]string), IsCut: true} // its bytes count, too
	authorities := reportKeys(&r, f.Keys)
	reportRevocations(&r, f.Transport)
	isCut := false
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		value := text(settings[name])
		name = text(name)
		r.Settings[name] = value
		if r.Size() > maxBytes || len(r.Settings) > maxSettings {
			delete(r.Settings, name)
			isCut = true
		}
	}
	for _, found := range Find(f) {
		for _, id := range reported(found, f.View.Self) {
			r.Findings = append(r.Findings, hearsayv1.ReportFinding{
				Kind: text(found.Kind), Node: id, Problem: text(found.Problem), Remedy: text(found.Remedy),
			})
			if r.Size() > maxBytes || len(r.Findings) > maxFindings {
				r.Findings, isCut = r.Findings[:len(r.Findings)-1], true
			}
		}
	}
	r.IsCut = isCut
	reportAuthorities(&r, authorities, maxBytes)
	return r.AppendTo(nil)
}

// reported returns the nodes of a finding that belong in the report of a node. The node that asks has its own view of
// third members, but does not see what happens on the links to them.
func reported(found Finding, self string) []string {
	switch {
	case found.Kind == ServiceUnavailable: // it follows from any view
	case found.Kind == NoAnswer, found.cause() == refused:
		return found.Nodes
	case found.Kind == Unreachable, found.Nodes[0] == self && found.Kind != Suspect:
		return found.Nodes[:1]
	}
	return nil
}

// text makes a string valid for the decoder of the node that asks.
func text(s string) string { return strings.ToValidUTF8(s, "?") }

// minProbeAnswers tells a path that loses only large datagrams from one that loses any.
const minProbeAnswers = 5

// Combine returns the diagnosis of a node that has asked all members, which took some time. The answers
// include its own one, unless it is an observer.
func Combine(f Facts, answers []membership.Answer, took time.Duration) Diagnosis {
	isHeard := func(a membership.Answer) bool {
		return a.ID != f.View.Self && (a.HasAnswered || a.ProbeAnswers > 0 || len(a.Report) > 0)
	}
	if len(answers) > 2 && !slices.ContainsFunc(answers, isHeard) {
		f.IsCutOff = true // although it may still receive
	}
	l := findings(Find(f))
	isInContact := !f.IsCutOff && f.Unreachable == nil
	d := Diagnosis{Examined: []string{}, Keys: []transport.Key{}}
	reports := make(map[string]*hearsayv1.Report)
	isAsked := make(map[string]bool)
	for _, a := range answers {
		isAsked[a.ID] = true
		r := new(hearsayv1.Report)
		switch m, _ := f.View.Get(a.ID); {
		case len(a.Report) > 0 && r.Unmarshal(a.Report) == nil:
			reports[a.ID] = r
		case a.HasAnswered:
			l.add(SettingsDiffer, "runs another version of hearsay, which sends no report", remedyFor(SettingVersion), a.ID)
		case a.ProbeAnswers >= minProbeAnswers:
			l.add(SmallMTU, "receives small datagrams from "+f.View.Self+", but no large ones", f.mtuRemedy(m), a.ID)
		case isInContact && m.Status.Live() && m.Status != membership.StatusLeaving && f.excludes(m) == "" && f.LossPercent == 0:
			l = append(l, noAnswer(a.ID, f.View.Self))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		d.Examined, d.Keys = append(d.Examined, id), append(d.Keys, keysOf(id, reports[id])...)
		if id != f.View.Self {
			f.dropReadmitted(reports[id])
			l.addReport(id, reports[id])
		}
	}
	for m := range f.View.Members() {
		if !isAsked[m.ID] && m.Status == membership.StatusUp {
			l = append(l, f.notAsked(m))
		}
	}
	f.completeSharedAddresses(&l, reports)
	f.dropForgottenRevoked(&l)
	if isInContact {
		f.compareTransports(&l)
	}
	l.compareSettings(reports)
	l.compareClocks(reports, f.Now, took)
	d.Findings = l.tidy()
	return d
}

func keysOf(id string, r *hearsayv1.Report) (keys []transport.Key) {
	for _, k := range slices.Concat(r.Keys, r.Authorities) {
		key := transport.Key{Network: k.Network, NodeID: id, Fingerprint: k.Fingerprint, Use: transport.KeyUse(k.Use), Authority: k.Authority}
		if k.ExpiresAt > 0 {
			key.ExpiresAt = timeOf(k.ExpiresAt)
		}
		keys = append(keys, key)
	}
	return keys
}

// timeOf returns a time of a report. JSON has none after the year 9999.
func timeOf(seconds int64) time.Time { return time.Unix(min(max(seconds, 0), 253402300799), 0).UTC() }

// ClockOf returns the wall clock in a result of Report, rounded down to a second.
func ClockOf(report []byte) (clock time.Time, ok bool) {
	var r hearsayv1.Report
	err := r.Unmarshal(report)
	return timeOf(r.Clock), err == nil && len(report) > 0
}

// addReport adds the findings of another member.
func (l *findings) addReport(id string, r *hearsayv1.Report) {
	for _, found := range r.Findings {
		if found.Kind == Returning { // the member itself knows the time
			for i, known := range *l {
				if known.Kind == Returning {
					(*l)[i].Nodes = slices.DeleteFunc(known.Nodes, func(node string) bool { return node == id })
				}
			}
		}
		l.add(found.Kind, found.Problem, found.Remedy, found.Node)
	}
	if r.IsCut {
		l.add(Incomplete, "has more to report than fits in a datagram", "run hearsay doctor there", id)
	}
}

func remedyFor(setting string) string {
	switch setting {
	case SettingVersion:
		return "finish the upgrade; until then, the versions work together"
	case settingAuthorities:
		return "give all hosts the same quic.ca_file or tcp.ca_file before any node gets a certificate from a new CA; hearsay keys -all lists the CAs"
	case settingRevocations:
		return "install the newest list on all hosts as quic.crl_file or tcp.crl_file; a revoked host gets in through any member without it"
	case settingKeys:
		return "finish the rotation: give all hosts the newest key file, and the same udp.plaintext; hearsay keys -all lists the keys"
	}
	return "use the same value on all members"
}

// compareSettings names the members that do not have the most frequent value of a setting.
func (l *findings) compareSettings(reports map[string]*hearsayv1.Report) {
	holders := make(map[string]map[string][]string) // by setting and value
	note := func(id, name, value string) {
		if holders[name] == nil {
			holders[name] = make(map[string][]string)
		}
		holders[name][value] = append(holders[name][value], id)
	}
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		for name, value := range reports[id].Settings {
			note(id, name, value)
		}
		var shared []string
		for _, key := range reports[id].Keys {
			if key.Use != string(transport.KeyIdentifies) {
				shared = append(shared, key.Fingerprint+" "+key.Use)
			}
		}
		slices.Sort(shared)
		if len(shared) > 0 {
			note(id, settingKeys, "["+strings.Join(shared, ", ")+"]")
		}
	}
	if slices.ContainsFunc(*l, func(f Finding) bool { return f.Kind == MemberTooOld }) {
		delete(holders, SettingVersion) // its remedy would be wrong
	}
	for name, byValue := range holders {
		values := slices.SortedFunc(maps.Keys(byValue), func(a, b string) int { return cmp.Or(len(byValue[b])-len(byValue[a]), cmp.Compare(a, b)) })
		for _, value := range values[1:] {
			l.add(SettingsDiffer, fmt.Sprintf("%s is %s, but %s on %s", name, value, values[0], List(byValue[values[0]])), remedyFor(name), byValue[value]...)
		}
	}
}

// ClockTolerance is the difference between clocks that no finding reports.
const ClockTolerance = 5 * time.Second

// compareClocks names the members whose clock is far from the median. The clock of this node, now, decides a tie.
func (l *findings) compareClocks(reports map[string]*hearsayv1.Report, now time.Time, took time.Duration) {
	var clocks []time.Time
	for _, r := range reports {
		clocks = append(clocks, timeOf(r.Clock))
	}
	if len(clocks)%2 == 0 {
		clocks = append(clocks, now)
	}
	slices.SortFunc(clocks, time.Time.Compare)
	for id, r := range reports {
		offset, side := timeOf(r.Clock).Sub(clocks[len(clocks)/2]), "ahead of"
		if offset < 0 {
			side = "behind"
		}
		if offset.Abs() > ClockTolerance+took {
			l.add(Clock, fmt.Sprintf("its clock is %v %s the others", offset.Abs().Round(time.Second), side),
				"synchronise it, for example with NTP: certificates and fencing tokens depend on it", id)
		}
	}
}
