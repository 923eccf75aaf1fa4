package config

import "github.com/hearsay-gossip/hearsay/internal/config"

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
	return config.Problem(p).Error()
}

// Error contains all problems of a configuration: first the problems of the
// file, by line, then of the environment, then of the flags.
type Error struct {
	Problems []Problem
}

// Error returns one line for each of the first 20 problems, and the number of the others.
func (e *Error) Error() string {
	return (&config.Error{Problems: convert[config.Problem](e.Problems)}).Error()
}

// Unwrap returns the problems, for errors.As.
func (e *Error) Unwrap() []error {
	errs := make([]error, len(e.Problems))
	for i, p := range e.Problems {
		errs[i] = p
	}
	return errs
}

// convert converts problems from or to those of the reader.
func convert[To, From Problem | config.Problem](problems []From) (converted []To) {
	for _, p := range problems {
		converted = append(converted, To(p))
	}
	return converted
}
