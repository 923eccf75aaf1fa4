package errortext

import "strings"

// prefixes are the package names that start the lines of errors.
var prefixes = []string{"discovery: ", "gossiper: ", "hearsay: ", "membership: ", "multi: ", "replica: ", "sim: ", "state: ", "transport: ", "wire: "}

// Cause returns err without its package prefix, for wrapping in an error that has a prefix of its own. The result
// matches the same targets in errors.Is and errors.As. Cause returns nil for nil.
func Cause(err error) error {
	if err == nil || trimPrefixes(err.Error()) == err.Error() {
		return err
	}
	return cause{err}
}

type cause struct{ err error }

func (c cause) Error() string { return trimPrefixes(c.err.Error()) }
func (c cause) Unwrap() error { return c.err }

func trimPrefixes(text string) string {
	var trimmed strings.Builder
	for line := range strings.Lines(text) {
		for _, prefix := range prefixes {
			if rest, ok := strings.CutPrefix(line, prefix); ok {
				line = rest
				break
			}
		}
		trimmed.WriteString(line)
	}
	return trimmed.String()
}
