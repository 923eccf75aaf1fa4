package config

import (
	"fmt"
	"slices"
	"strings"
)

// maxSuggestions is the number of problems with a search for similar names. A file of another program
// can have thousands, and the text of the error ends much earlier.
const maxSuggestions = 100

// suggestion returns a hint for an unknown key in a section of a file, or "" if
// no setting is close. In this order it suggests:
//
//  1. a setting of the same section that differs in one letter: seeds for seed
//  2. settings of that name in other sections: udp.listen for listen
//  3. the closest setting of the same section
func (r *reader) suggestion(section, field string) string {
	if len(r.problems) >= maxSuggestions {
		return ""
	}
	name := strings.TrimPrefix(field, section+".")
	var siblings, elsewhere []string
	for _, s := range r.table {
		last := s.key[strings.LastIndex(s.key, ".")+1:]
		if s.key == strings.TrimPrefix(section+"."+last, ".") {
			siblings = append(siblings, last)
		}
		if last == name {
			elsewhere = append(elsewhere, s.key)
		}
	}
	switch section {
	case "":
		siblings = append(siblings, r.sections()...)
	case agentSection:
		siblings = append(siblings, strings.TrimPrefix(quorumSection, agentSection+"."))
	}
	isTypo := slices.ContainsFunc(siblings, func(sibling string) bool { return editDistance(name, sibling) == 1 })
	if len(elsewhere) > 0 && !isTypo {
		return " here, did you mean " + strings.Join(elsewhere, " or ") + "?"
	}
	return suggest(name, siblings)
}

// suggest returns `, did you mean "x"?` for the candidate closest to word, or
// "" if none is close.
func suggest(word string, candidates []string) string {
	if best := closest(word, candidates, max(2, len(word)/3)); best != "" {
		return fmt.Sprintf(", did you mean %q?", best)
	}
	return ""
}

// closest returns the candidate that is closest to word in any case, or "" if all need more than maxEdits.
func closest(word string, candidates []string, maxEdits int) string {
	best, distance := "", maxEdits+1
	for _, candidate := range candidates {
		if d := editDistance(strings.ToLower(word), strings.ToLower(candidate)); d < distance {
			best, distance = candidate, d
		}
	}
	return best
}

// editDistance returns the optimal string alignment distance of a and b: the
// number of insertions, deletions, substitutions and swaps of adjacent bytes.
// For words that are longer than any setting it returns their length.
func editDistance(a, b string) int {
	const maxBytes = 64
	if len(a) > maxBytes || len(b) > maxBytes {
		return max(len(a), len(b))
	}
	var rows [3][maxBytes + 1]int
	older, above, row := &rows[0], &rows[1], &rows[2]
	for j := range len(b) + 1 {
		above[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(above[j]+1, row[j-1]+1, above[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], older[j-2]+1)
			}
		}
		older, above, row = above, row, older
	}
	return above[len(b)]
}

// entryOf splits a key such as labels.shard into a setting with names, and one of these.
func (r *reader) entryOf(key string) (list Setting, entry string, ok bool) {
	name, entry, _ := strings.Cut(key, ".")
	if list, ok = r.find(name); !ok {
		list, ok = r.find(name + "s")
	}
	return list, entry, ok && list.hasNames && entry != ""
}

// entryForm returns the flag labels+=shard=7 for labels.shard=7, or "" for a key of another form.
func (r *reader) entryForm(key, value string) string {
	list, entry, ok := r.entryOf(key)
	if !ok {
		return ""
	}
	return list.key + "+=" + entry + "=" + value
}
