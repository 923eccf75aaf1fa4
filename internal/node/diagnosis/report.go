package diagnosis

import (
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
)

// A member answers the question of a checkup with one datagram. If its report is larger, that answer has as much as fits, and the
// size and hash of the whole. The node that asks then fetches the whole, with one further question for each piece. Unlike calls,
// these questions are open to observers.

const (
	// maxSettings and maxFindings are what release 0.6 accepts in the first answer.
	maxSettings = 64
	maxFindings = 32
	// maxReportBytes limits a whole report. It has room for some thousand findings.
	maxReportBytes = 1 << 20
	// A further question is the hash of the whole report and the offset of the piece. The first one is all zeros.
	hashBytes     = 8
	questionBytes = hashBytes + 4
)

// Report is what a node says about itself.
type Report struct {
	// whole has no clock, so that its hash changes only with its content.
	whole   hearsayv1.Report
	encoded []byte
	hash    uint64
	clock   int64
}

// NewReport returns the report of a node. settings should be equal on all members.
func NewReport(f Facts, settings map[string]string) *Report {
	r := hearsayv1.Report{Settings: make(map[string]string)}
	reportKeys(&r, f.Keys)
	reportRevocations(&r, f.Transport)
	for name, value := range settings {
		r.Settings[text(name)] = text(value)
	}
	for _, found := range Find(f) {
		for _, id := range reported(found, f.View.Self) {
			s := found.Of(id).Subject
			r.Findings = append(r.Findings, hearsayv1.ReportFinding{
				Kind: text(found.Kind), Node: id, Problem: text(found.Problem), Remedy: text(found.Remedy),
				Case: text(found.Case), SubjectType: text(s.Type), Names: texts(s.Names), Members: texts(s.Members),
			})
		}
	}
	encoded := r.AppendTo(nil)
	return &Report{whole: r, encoded: encoded, hash: hashOf(encoded), clock: f.Now.Unix()}
}

func findingOf(r hearsayv1.ReportFinding) Finding {
	return Finding{
		Kind: r.Kind, Nodes: []string{r.Node}, Problem: r.Problem, Remedy: r.Remedy,
		Case: r.Case, Subject: Subject{r.SubjectType, r.Names, r.Members},
	}.WithSubject()
}

// reported returns the nodes of a finding that belong in the report of a node. The node that asks has its own view of
// third members, but does not see what happens on the links to them.
func reported(found Finding, self string) []string {
	switch {
	case found.Kind == ServiceUnavailable: // it follows from any view
	case found.Kind == NoAnswer, found.role() == caseRefused:
		return found.Nodes
	case found.Kind == Unreachable, found.Nodes[0] == self && found.Kind != Suspect:
		return found.Nodes[:1]
	}
	return nil
}

// text makes a string valid for the decoder of the node that asks.
func text(s string) string { return strings.ToValidUTF8(s, "?") }

func texts(all []string) (valid []string) {
	for _, s := range all {
		valid = append(valid, text(s))
	}
	return valid
}

// hashOf is never 0.
func hashOf(encoded []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(encoded) // it never fails
	return h.Sum64() | 1
}

// withClock adds a clock to an encoded report.
func withClock(encoded []byte, clock int64) []byte {
	return (&hearsayv1.Report{Clock: clock}).AppendTo(slices.Clip(encoded))
}

// Whole returns the encoded report, whatever its size.
func (r *Report) Whole() []byte { return withClock(r.encoded, r.clock) }

// IsFirstQuestion reports whether a question asks for a new report, and not for a piece of the last one.
func IsFirstQuestion(question []byte) bool {
	return len(question) < questionBytes || binary.BigEndian.Uint64(question) == 0
}

// Answer returns at most maxBytes. It returns nothing for a piece of another report.
func (r *Report) Answer(question []byte, maxBytes int) []byte {
	if IsFirstQuestion(question) {
		return r.beginning(maxBytes)
	}
	offset := binary.BigEndian.Uint32(question[hashBytes:])
	if binary.BigEndian.Uint64(question) != r.hash || offset >= uint32(len(r.encoded)) {
		return nil
	}
	rest := r.encoded[offset:]
	return rest[:min(len(rest), maxBytes)]
}

// beginning returns the report, or else what fits: findings, then settings, then authorities.
func (r *Report) beginning(maxBytes int) []byte {
	whole := &r.whole
	isWithinLimits := len(whole.Findings) <= maxFindings && len(whole.Settings) <= maxSettings
	if encoded := r.Whole(); len(encoded) <= maxBytes && isWithinLimits {
		return encoded
	}
	part := hearsayv1.Report{
		Clock: r.clock, Keys: whole.Keys, Settings: make(map[string]string),
		IsCut: true, WholeHash: r.hash, WholeBytes: uint32(len(r.encoded)),
	}
	for _, f := range whole.Findings {
		part.Findings = append(part.Findings, f)
		if part.Size() > maxBytes || len(part.Findings) > maxFindings {
			part.Findings = part.Findings[:len(part.Findings)-1]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(whole.Settings)) {
		part.Settings[name] = whole.Settings[name]
		if part.Size() > maxBytes || len(part.Settings) > maxSettings {
			delete(part.Settings, name)
		}
	}
	part.IsCut = len(part.Findings) < len(whole.Findings) || len(part.Settings) < len(whole.Settings)
	part.Authorities = whole.Authorities
	for len(part.Authorities) > 0 && part.Size() > maxBytes {
		part.Authorities = part.Authorities[:len(part.Authorities)-1]
	}
	return part.AppendTo(nil)
}

// FetchWhole replaces each answer that is only a beginning by the whole report. ask puts a question to each of some members,
// and returns their answers in that order, or none. areWhole is false if a report has changed meanwhile, or its member has
// fallen silent. That answer then stays as it is.
func FetchWhole(answers []membership.Answer, ask func([]membership.Question) []membership.Answer) (areWhole bool) {
	type transfer struct {
		answer    *membership.Answer
		beginning hearsayv1.Report
		received  []byte
	}
	var open []*transfer
	for i := range answers {
		t := &transfer{answer: &answers[i]}
		if t.beginning.Unmarshal(t.answer.Report) == nil && t.beginning.WholeBytes > 0 && t.beginning.WholeBytes <= maxReportBytes {
			open = append(open, t)
		}
	}
	lacking := len(open)
	for len(open) > 0 {
		var questions []membership.Question
		for _, t := range open {
			question := binary.BigEndian.AppendUint64(nil, t.beginning.WholeHash)
			question = binary.BigEndian.AppendUint32(question, uint32(len(t.received)))
			questions = append(questions, membership.Question{ID: t.answer.ID, Text: question})
		}
		asked := open
		open = nil
		for i, piece := range ask(questions) {
			t := asked[i]
			t.received = append(t.received, piece.Report...)
			if len(piece.Report) > 0 && len(t.received) < int(t.beginning.WholeBytes) {
				open = append(open, t)
			} else if hashOf(t.received) == t.beginning.WholeHash {
				t.answer.Report = withClock(t.received, t.beginning.Clock)
				lacking--
			}
		}
	}
	return lacking == 0
}
