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
	l := findings(Find(f)).byNode()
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
			l.addReport(id, f.withoutReadmitted(reports[id]), reports[id].IsCut)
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
	d.Findings = WithoutLastResorts(l.tidy())
	for i, found := range d.Findings {
		if isInContact && d.contradicts(found, f.View) {
			d.Findings[i] = found.Unconfirmed()
		}
	}
	return d
}

// contradicts reports whether a finding misses a member that has just given its report, or has joined since the question.
func (d Diagnosis) contradicts(f Finding, view *membership.View) bool {
	isBack := func(id string) bool {
		m, _ := view.Get(id)
		return slices.Contains(d.Examined, id) || m.Status == membership.StatusJoining || m.Status == membership.StatusUp
	}
	missesMembers := slices.Contains([]string{Dead, Split, ViewNotCurrent, quorumForming, quorumLost, quorumDegraded, ShardDataMissing}, f.Kind)
	return missesMembers && slices.ContainsFunc(f.Subject.Members, isBack)
}

// MayBeOver reports whether a finding is probably what a member still knows of a fault that has just ended. Nothing explains it, and
// either its missing members are back, or it lacks nobody and only waits for an election or a transfer.
func MayBeOver(d Diagnosis, view *membership.View) bool {
	return slices.ContainsFunc(d.Findings, func(f Finding) bool {
		isWaiting := slices.Contains([]string{quorumLost, stateNotLoaded}, f.Kind) && len(f.Subject.Members) == 0
		return f.Cause == nil && (isWaiting || d.contradicts(f, view))
	})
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

// ClockOf returns the wall clock in the first answer of a Report, rounded down to a second.
func ClockOf(report []byte) (clock time.Time, ok bool) {
	var r hearsayv1.Report
	err := r.Unmarshal(report)
	return timeOf(r.Clock), err == nil && len(report) > 0
}

// addReport adds the findings of another member.
func (l *findings) addReport(id string, reported []Finding, isCut bool) {
	for _, found := range reported {
		if found.Kind == Returning { // the member itself knows the time
			*l = slices.DeleteFunc(*l, func(known Finding) bool { return known.Kind == Returning && known.Nodes[0] == id })
		}
		*l = append(*l, found)
	}
	if isCut {
		l.add(Incomplete, "has more to report than has arrived", "run hearsay doctor there", id)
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
