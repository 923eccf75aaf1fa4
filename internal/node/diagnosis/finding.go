package diagnosis

import (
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
	// Nodes has the sorted IDs of the nodes that have the problem, or suffer from it.
	Nodes []string `json:"nodes"`
	// Problem and Remedy are texts for people. They may change between versions.
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
	// Subject is what the finding is about. Its source may leave out what WithSubject adds.
	Subject Subject `json:"subject,omitzero"`
	// Case tells apart the findings of a kind that programs treat differently. It is empty for most.
	Case string `json:"case,omitempty"`
	// Cause is nil unless the finding follows from another one in the same list.
	Cause *Cause `json:"cause,omitempty"`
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

// The kinds of libraries and of the agent that have a part in cause.go or subject.go.
const (
	quorumDisk          = "quorum_disk"
	quorumHalted        = "quorum_halted"
	quorumForming       = "quorum_forming"
	quorumLost          = "quorum_lost"
	quorumDegraded      = "quorum_degraded"
	quorumFewCandidates = "quorum_few_candidates"
	quorumExpect        = "quorum_expect"
	quorumConflict      = "quorum_conflict"
	LockStranded        = "lock_stranded"

	stateDiffers   = "clusterstate-differs"
	stateNotLoaded = "clusterstate-not-loaded"
	stateFull      = "clusterstate-full"
	stateForeign   = "clusterstate-foreign"

	ShardDataMissing    = "shard_data_missing"
	ShardTooFew         = "shard_too_few_replicas"
	ShardBelowCopies    = "shard_below_copies"
	shardWaits          = "shard_waits_for_members"
	shardBeganWithout   = "shard_began_without_data"
	shardCopyFailed     = "shard_copy_failed"
	shardLinkMissing    = "shard_link_missing"
	shardClockWrong     = "shard_clock_wrong"
	shardDiskFull       = "shard_disk_full"
	shardDiskSlow       = "shard_disk_slow"
	shardStoreFailed    = "shard_store_failed"
	shardStoreForeign   = "shard_store_foreign"
	shardSettingsDiffer = "shard_settings_differ"

	checkFailing = "check_failing"
	checkWarning = "check_warning"
	checkPending = "check_pending"
)

// The kinds that only the web UI has. Every deployment causes them for a moment, so they do not fail hearsay doctor.
const (
	Unhealthy       = "unhealthy"
	Degraded        = "degraded"
	ShardsNotServed = "shards_not_served"
)

// The values of Finding.Case.
const (
	// caseRefused is PeerRefused on a member that others refuse, and not on a node that refuses strangers.
	caseRefused = "refused"
	// caseRevoked is caseRefused for a revoked certificate.
	caseRevoked = "revoked"
	// caseExpired is Certificate on a node that no member accepts any more.
	caseExpired = "expired"
	// caseTwins is SharedAddress for members that all run.
	caseTwins = "twins"
	// CaseUnsaved is a Quarantine that is not on the disk.
	CaseUnsaved = "unsaved"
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

// OfStrandedLock returns the finding of the Raft leader for a lock that its holder no longer renews. Its text has no time, because
// each change of the text is logged.
func OfStrandedLock(leader, name, holder string, token uint64) Finding {
	return Finding{
		Kind:    LockStranded,
		Nodes:   []string{leader},
		Subject: Named(OfLock, name, holder),
		Problem: fmt.Sprintf("the lock %q is kept for a holder on %s that no longer renews it", name, holder),
		Remedy: fmt.Sprintf("to see the time left, run: hearsay quorum status; "+
			"only if you have made sure that the holder has stopped, and is not just cut off, run: hearsay quorum free %d", token),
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

// finding returns a finding about some nodes.
func finding(kind, problem, remedy string, nodes ...string) Finding {
	return Finding{Kind: kind, Nodes: slices.Clone(nodes), Problem: problem, Remedy: remedy}
}

// about returns a finding with a subject.
func (f Finding) about(subjectType string, names, members []string) Finding {
	f.Subject = Subject{subjectType, names, members}
	return f
}

// in returns a finding with a case.
func (f Finding) in(variant string) Finding {
	f.Case = variant
	return f
}

// add adds a finding, unless no node has it.
func (l *findings) add(kind, problem, remedy string, nodes ...string) {
	if len(nodes) > 0 {
		*l = append(*l, finding(kind, problem, remedy, nodes...))
	}
}
