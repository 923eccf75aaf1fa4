package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// This file has the rules for a setting that several sources set.

// mode is what a source does with the earlier entries of a list.
type mode int

const (
	replacing mode = iota
	// clearing replaces them with [] or {}, which nobody writes to add something.
	clearing
	// adding keeps them, except those with the name of a new entry.
	adding
)

// origin is a place at which a source sets a setting.
type origin struct {
	Problem
	mode mode
	// typed is the value of a variable or a flag.
	typed string
}

// entry is one entry of a list, a mapping or a list of records.
type entry struct {
	// node is the entry as its source has given it.
	node *yaml.Node
	at   Problem
	// name is empty for a record without one. text is the whole entry in a normal form, with its secrets.
	name, text string
}

// identity is the same for entries of which a merged list has only one.
func (e entry) identity() string { return cmp.Or(e.name, e.text) }

// without returns the entries that are not among others.
func without(entries, others []entry) []entry {
	has := byIdentity(others)
	return slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return has[e.identity()].node != nil })
}

func byIdentity(entries []entry) map[string]entry {
	all := make(map[string]entry, len(entries))
	for _, e := range entries {
		all[e.identity()] = e
	}
	return all
}

// inFile returns the origin of a setting in a file. It adds to the lists of earlier files.
func (r *reader) inFile(s Setting, at Problem) origin {
	if last, isSet := r.places[s.key]; isSet && last.Source != at.Source {
		return origin{Problem: at, mode: adding}
	}
	return origin{Problem: at}
}

// applyValue sets a setting with one value, or reports its problem.
func (r *reader) applyValue(s Setting, values []string, at origin) (ok bool) {
	last, before := r.places[s.key], s.get(r.settings)
	if err := s.set(r.settings, values); err != nil {
		r.reportSetting(s.key, at.Problem, err.Error())
		return false
	}
	now := place{Problem: at.Problem, isReported: last.isReported, values: values}
	if at.Line > 0 {
		now.overridden = last.overridden
	}
	switch {
	case before == s.get(r.settings):
	case at.Line > 0 && at.mode == adding:
		now.overridden = append(now.overridden, last.where())
	case last.Source == sourceFlag && r.settings.isForAgent(): // a program may put its own defaults first
		r.warn(at.Problem, "%s replaces %s of an earlier flag, because %s has one value: keep one", s.get(r.settings), before, s.key)
	}
	r.places[s.key] = now
	return true
}

// applyEntries sets a list or adds to it, or reports the problems of the entries.
func (r *reader) applyEntries(s Setting, nodes []*yaml.Node, at origin) (ok bool) {
	entries := make([]entry, len(nodes))
	for i, node := range nodes {
		entries[i] = entry{node: node, at: at.Problem}
	}
	if !r.store(s, entries, at.Problem) {
		return false
	}
	for i := range entries {
		entries[i].name, entries[i].text = s.identify(r.settings, i, nodes[i].Value)
		for _, f := range s.givenFields(nodes[i]) {
			if f.isSecret {
				entries[i].text += fmt.Sprint(f.values)
			}
		}
	}
	last, wasSet := r.places[s.key]
	now := place{Problem: at.Problem, isReported: last.isReported}
	switch at.mode {
	case replacing:
		r.warnAboutLoss(s, without(last.entries, entries), at)
	case adding:
		r.reportConflicts(s, last.entries, entries)
		entries = append(without(last.entries, entries), entries...)
		if !r.store(s, entries, at.Problem) {
			return false
		}
		now.isOnlyAdded = !wasSet || last.isOnlyAdded
	}
	now.entries, now.values = entries, valuesIn(entries)
	r.places[s.key] = now
	return true
}

// store makes entries the value of a list, or reports their problems.
func (r *reader) store(s Setting, entries []entry, at Problem) (ok bool) {
	known := len(r.problems)
	switch {
	case s.fields == nil:
		if err := s.set(r.settings, valuesIn(entries)); err != nil {
			r.reportSetting(s.key, at, err.Error())
		}
	case len(entries) > maxRecords:
		r.reportSetting(s.key, at, fmt.Sprintf("has %d entries: give at most %d", len(entries), maxRecords))
	default:
		s.setRecords(r.settings, entries, func(at Problem, message string) { r.reportSetting(s.key, at, message) })
	}
	return len(r.problems) == known
}

func valuesIn(entries []entry) []string {
	values := make([]string, len(entries))
	for i, e := range entries {
		values[i] = e.node.Value
	}
	return values
}

// reportConflicts reports that two files give one name to different entries. For records that is an error, because a service
// would lose its check or its handler.
func (r *reader) reportConflicts(s Setting, earlier, added []entry) {
	const remedy = "rename one to keep both, or remove one"
	known := byIdentity(earlier)
	for _, e := range added {
		switch old, ok := known[e.identity()]; {
		case !ok || e.at.Line == 0 || old.text == e.text:
		case s.fields != nil:
			r.reportSetting(s.key, e.at, fmt.Sprintf("the name %s is also in %s: %s", e.name, old.at.where(), remedy))
		default:
			r.warn(e.at, "replaces the entry %s of %s: %s", e.name, old.at.where(), remedy)
		}
	}
}

// warnAboutLoss warns about the entries that a variable or a flag discards, and names the form that keeps them.
func (r *reader) warnAboutLoss(s Setting, lost []entry, at origin) {
	if len(lost) == 0 || at.Line > 0 {
		return
	}
	if s.fields != nil && strings.ContainsAny(at.typed, " ?{") { // arguments, queries and headers can be secret
		at.typed = "ENTRY"
	}
	add, empty := s.addVariable(), s.variable()+"=[]"
	if at.Source == sourceFlag {
		add, empty = r.flag(s.key+"+="+at.typed), r.flag(s.key+"=[]")
	}
	r.warn(at.Problem, "replaces the list, and discards %s (from %s): to add to it, write %s instead; to replace it on purpose, also give %s",
		summary(lost), strings.Join(sourcesOf(lost), ", "), add, empty)
}

// flag returns a "key=value" pair as the user gives it.
func (r *reader) flag(pair string) string {
	if r.settings.isForAgent() {
		return "-set " + notation.ShellWord(pair)
	}
	return pair
}

// summary names entries for a log. It omits their values, which can have the arguments of programs.
func summary(entries []entry) string {
	const most = 5
	var names []string
	for _, e := range entries[:min(len(entries), most)] {
		names = append(names, notation.Abridge(e.name))
	}
	switch {
	case names[0] == "" && len(entries) == 1:
		return "1 entry"
	case names[0] == "":
		return fmt.Sprintf("%d entries", len(entries))
	case len(entries) > most:
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), len(entries)-most)
	}
	return strings.Join(names, ", ")
}

func sourcesOf(entries []entry) (sources []string) {
	for _, e := range entries {
		sources = append(sources, e.at.where())
	}
	return slices.Compact(sources)
}

// source returns where a value comes from, for Value.Source.
func (p place) source() string {
	switch {
	case len(p.entries) > 0:
		return strings.Join(sourcesOf(p.entries), " + ")
	case len(p.overridden) > 0:
		return p.where() + " (overrides " + strings.Join(p.overridden, ", ") + ")"
	}
	return p.where()
}
