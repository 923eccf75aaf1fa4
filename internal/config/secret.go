package config

import (
	"errors"
	"maps"
)

// errSecretForm replaces the problems of a secret setting, which can quote it.
var errSecretForm = errors.New("is not valid, and is not shown here: write a line `name: value` for each, with each name once")

// SecretTexts is NamedTexts for a field of a record whose values are neither printed nor quoted in problems.
func SecretTexts(key string, field *map[string]string, description string) Setting {
	s := NamedTexts(key, field, description)
	s.isSecret = true
	s.get = func(*Settings) string {
		hidden := maps.Clone(*field)
		for name := range hidden {
			hidden[name] = "(hidden)"
		}
		return formatNames(hidden)
	}
	return s
}

// concealed returns a problem of the setting in a form that may be printed.
func (s Setting) concealed(problem error) error {
	if s.isSecret {
		return errSecretForm
	}
	return problem
}
