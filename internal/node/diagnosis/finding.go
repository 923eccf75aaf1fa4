package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Finding is a problem with its remedy.
type Finding struct {
	// Kind is one of Kinds, or a kind of a later version.
	Kind string `json:"kind"`
	// Nodes has the IDs of the nodes that have the problem, sorted.
	Nodes []string `json:"nodes"`
	// Problem and Remedy are texts for people. They may change between versions.
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
}

// The kinds of findings. docs/reference/findings.md describes each one.
const (
	NotJoined      = "not_joined"
	Alone          = "alone"
	CutOff         = "cut_off"
	Split          = "split"
	ViewNotCurrent = "view_not_current"
	NoOwner        = "no_owner" // package placement reports it
	Unreachable    = "unreachable"
	SharedAddress  = "shared_address"
	DuplicateID    = "duplicate_id"
	Returning      = "returning"
	Dead           = "dead"
	Suspect        = "suspect"
	Paused         = "paused"
	Overloaded     = "overloaded"
	Quarantine     = "quarantine"
	ViewsDiffer    = "views_differ"
	PeerRefused    = "peer_refused"
	SmallMTU       = "small_mtu"
	Certificate    = "certificate"
	ReloadFailed   = "reload_failed"
	StateFile      = "state_file"
	NoAnswer       = "no_answer"
	FallbackRoute  = "fallback_route"
	Excluded       = "excluded"
	PacketLoss     = "packet_loss"
	TooFar         = "too_far"
	SchemaDiffers  = "schema_differs"
	Clock          = "clock"
	SettingsDiffer = "settings_differ"
	Incomplete     = "incomplete"
	MemberTooOld   = "member_too_old" // the libraries that store data report it

	ServiceUnavailable = "service_unavailable"
	Drained            = "drained"
	StillDrained       = "still_drained" // the agent reports it
)

// LocalKinds are the kinds that Find returns, and Kinds all of them.
var (
	LocalKinds = []string{
		NotJoined, Alone, CutOff, Split, ViewNotCurrent, NoOwner, Unreachable, SharedAddress, DuplicateID, Returning, Dead, Suspect,
		Paused, Overloaded, Quarantine, ViewsDiffer, PeerRefused, SmallMTU, Certificate, ReloadFailed, StateFile,
		NoAnswer, Excluded, PacketLoss, TooFar, SchemaDiffers, FallbackRoute, ServiceUnavailable, Drained,
	}
	Kinds = slices.Concat(LocalKinds, []string{Clock, SettingsDiffer, Incomplete})
)

// OfOldMembers returns the finding of a library that refuses members because of their release. Its texts are the same for all
// libraries, so a member that several of them refuse has one finding.
func OfOldMembers(ids []string) Finding {
	return Finding{
		Kind:    MemberTooOld,
		Nodes:   slices.Sorted(slices.Values(ids)),
		Problem: "runs a release before 0.6, which is too old for the members with this release",
		Remedy:  "start the upgraded members with their old release again, and go through 0.6; or stop all members, and start all with this release",
	}
}

// Summary returns the nodes and the problem. Like all texts of the methods, it is safe for a terminal.
func (f Finding) Summary() string { return printable(List(f.Nodes) + ": " + f.Problem) }

// Advice returns the remedy.
func (f Finding) Advice() string { return printable(f.Remedy) }

// String returns the finding as one line.
func (f Finding) String() string { return f.Summary() + "; " + f.Advice() }

// maxListed is the number of names in a text.
const maxListed = 8

// List returns the first names, and the number of the others.
func List(names []string) string {
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
	}
	return strings.Join(names, ", ")
}

// printable escapes control characters, which other nodes can send.
func printable(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsGraphic(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// Argument quotes a text for a shell, if that is necessary.
func Argument(text string) string {
	isSpecial := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_.:/", r)
	}
	if strings.ContainsFunc(text, isSpecial) {
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	return text
}

// findings is a list under construction.
type findings []Finding

// add adds a finding, unless no node has it.
func (l *findings) add(kind, problem, remedy string, nodes ...string) {
	if len(nodes) > 0 {
		*l = append(*l, Finding{kind, slices.Clone(nodes), problem, remedy})
	}
}

// refused stands in causes for the kind PeerRefused on the member that is refused.
const refused = "refused"

func (f Finding) cause() string {
	if f.Kind == PeerRefused && strings.HasPrefix(f.Problem, refusedPrefix) {
		return refused
	}
	return f.Kind
}

// causes has for each symptom the kinds that explain it on the same node.
var causes = map[string][]string{
	Dead:        {Unreachable, SharedAddress, Returning, refused},
	Drained:     {StillDrained},
	Unreachable: {SharedAddress, refused},
	Returning:   {SharedAddress, refused},
	Suspect:     {Paused, Overloaded, SharedAddress, Unreachable, PacketLoss, refused},
	ViewsDiffer: {Quarantine, SmallMTU, Returning, Unreachable, Suspect, SharedAddress, refused},
	NoAnswer:    {Suspect, Dead, Split, Unreachable, SharedAddress, Returning, Quarantine, Excluded, PacketLoss, refused},

	// Members that are too old miss those that refuse them.
	quorumForming:       {MemberTooOld},
	quorumLost:          {MemberTooOld},
	quorumDegraded:      {MemberTooOld},
	quorumFewCandidates: {MemberTooOld},
	stateDiffers:        {MemberTooOld},
	stateNotLoaded:      {MemberTooOld},
}

// rootCauses are the reasons why a node loses contact with others, or its vote, from which many other findings follow.
var rootCauses = []string{
	Certificate, NotJoined, Alone, refused, Excluded, Quarantine, CutOff, Split, Unreachable, SharedAddress, quorumDisk, MemberTooOld,
}

// rank orders findings: root causes, then the findings of libraries, then the other Kinds.
func (f Finding) rank() int {
	i := slices.Index(rootCauses, f.cause())
	if i >= 0 {
		return i
	}
	return len(rootCauses) + 1 + slices.Index(Kinds, f.Kind)
}

// The packages quorum and clusterstate report these kinds.
const (
	quorumDisk          = "quorum_disk"
	quorumForming       = "quorum_forming"
	quorumLost          = "quorum_lost"
	quorumDegraded      = "quorum_degraded"
	quorumFewCandidates = "quorum_few_candidates"
	stateDiffers        = "clusterstate-differs"
	stateNotLoaded      = "clusterstate-not-loaded"
)

// blameCertificate replaces the advice to go on without the other members, which probably run.
func (l findings) blameCertificate() {
	for i, f := range l {
		switch f.Kind {
		case ViewNotCurrent, quorumForming, quorumLost:
			l[i].Remedy = "renew the expired certificate first: the other members refuse this node until then"
		}
	}
}

// isExplainedByTwin reports whether a symptom of a member follows from the finding that another member has its address.
// That finding does not say that the member is dead, so a death is never explained.
func (l findings) isExplainedByTwin(kind, id string) bool {
	if kind == Dead || kind != PacketLoss && !slices.Contains(causes[kind], SharedAddress) {
		return false
	}
	return slices.ContainsFunc(l, func(f Finding) bool {
		return f.Kind == SharedAddress && strings.HasPrefix(f.Problem, sameAddressAs(id))
	})
}

// tidy removes the symptoms that other findings explain, joins equal findings, and sorts them.
func (l findings) tidy() []Finding {
	// Two members with one address get each other's datagrams, so links seem to fail on all nodes.
	if slices.ContainsFunc(l, func(f Finding) bool { return f.Kind == SharedAddress && strings.HasPrefix(f.Problem, twinsPrefix) }) {
		l = slices.DeleteFunc(l, func(f Finding) bool { return f.Kind == NoAnswer || f.Kind == PacketLoss })
	}
	has := make(map[[2]string]bool)
	for _, f := range l {
		for _, id := range f.Nodes {
			has[[2]string{f.cause(), id}] = true
		}
	}
	nodes := make(map[[3]string][]string)
	isRefused := make(map[string]bool)
	for _, f := range l {
		for _, id := range f.Nodes {
			if f.cause() == refused {
				if isRefused[id] { // each member words the reason in its own way
					continue
				}
				isRefused[id] = true
			}
			isExplained := slices.ContainsFunc(causes[f.Kind], func(cause string) bool { return has[[2]string{cause, id}] })
			if !isExplained && !l.isExplainedByTwin(f.Kind, id) {
				text := [3]string{f.Kind, f.Problem, f.Remedy}
				nodes[text] = append(nodes[text], id)
			}
		}
	}
	result := []Finding{}
	for text, ids := range nodes {
		slices.Sort(ids)
		result = append(result, Finding{text[0], slices.Compact(ids), text[1], text[2]})
	}
	slices.SortFunc(result, func(a, b Finding) int {
		return cmp.Or(a.rank()-b.rank(), slices.Compare(a.Nodes, b.Nodes), cmp.Compare(a.Problem, b.Problem))
	})
	return result
}
