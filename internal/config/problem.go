package config

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
)

// Problem is a single error or warning in a configuration.
type Problem struct {
	// Source is the name of the file, "environment" or "flag".
	Source string
	// Line is the line in the file, from 1; 0 for other sources.
	Line int
	// Field is the name of a setting, such as "udp.listen", or of an environment
	// variable. It is empty if the problem concerns no single setting.
	Field string
	// Message describes the problem and the remedy.
	Message string
}

// Error formats the problem like a compiler: file:line: field: message.
func (p Problem) Error() string {
	text := p.Source
	if p.Line > 0 {
		text = fmt.Sprintf("%s:%d", text, p.Line)
	}
	if p.Field != "" {
		text += ": " + p.Field
	}
	return text + ": " + p.Message
}

// where returns "file:line", the name of a variable, or "flag".
func (p Problem) where() string {
	switch {
	case p.Line > 0:
		return fmt.Sprintf("%s:%d", p.Source, p.Line)
	case p.Source == sourceEnvironment:
		return p.Field
	}
	return p.Source
}

// Error contains all problems of a configuration: first the problems of the
// file, by line, then of the environment, then of the flags.
type Error struct {
	Problems []Problem
}

// Error returns one line for each of the first 20 problems, and the number of the others.
func (e *Error) Error() string {
	return errortext.Lines(len(e.Problems), func(i int) string { return e.Problems[i].Error() })
}

// Unwrap returns the problems, for errors.As.
func (e *Error) Unwrap() []error {
	errs := make([]error, len(e.Problems))
	for i, p := range e.Problems {
		errs[i] = p
	}
	return errs
}

// The sources other than a file.
const (
	sourceEnvironment = "environment"
	sourceFlag        = "flag"
)

// compareSources orders two places as their sources are read: the files by name, the environment, the flags.
func compareSources(a, b Problem) int {
	later := []string{sourceEnvironment, sourceFlag}
	return cmp.Or(cmp.Compare(slices.Index(later, a.Source), slices.Index(later, b.Source)), cmp.Compare(a.Source, b.Source))
}

// report adds a problem at a place.
func (r *reader) report(at Problem, message string) {
	at.Message = message
	r.problems = append(r.problems, at)
}

// err returns the problems as an *Error, or nil if there are none.
func (r *reader) err() error {
	if len(r.problems) == 0 {
		return nil
	}
	for i, p := range r.problems { // a stray quote or a comment is often the cause
		for _, w := range r.settings.Warnings {
			if w.Source == p.Source && w.Line == p.Line && w.Field == p.Field {
				r.problems[i].Message += "; " + w.Message
				break
			}
		}
	}
	slices.SortStableFunc(r.problems, func(a, b Problem) int { return cmp.Or(compareSources(a, b), cmp.Compare(a.Line, b.Line)) })
	// Transports that inherit one setting find the same problem in it.
	isSeen := make(map[Problem]bool)
	r.problems = slices.DeleteFunc(r.problems, func(p Problem) bool {
		isRepeated := isSeen[p]
		isSeen[p] = true
		return isRepeated
	})
	return &Error{Problems: r.problems}
}
