package errortext

import (
	"fmt"
	"strings"
)

const (
	// maxLines is the largest number of problems in a text.
	maxLines = 20
	// maxLineBytes is the largest size of one problem. Names and values in it come from the input.
	maxLineBytes = 1000
)

// Lines returns one line for each of the first of n problems, and the number of the others.
func Lines(n int, problem func(i int) string) string {
	var text strings.Builder
	for i := range n {
		if i > 0 {
			text.WriteByte('\n')
		}
		if i == maxLines {
			fmt.Fprintf(&text, "and %d more", n-i)
			break
		}
		line := problem(i)
		if len(line) > maxLineBytes {
			// The remedy is at the end.
			line = strings.ToValidUTF8(line[:maxLineBytes/2], "") + " … " + strings.ToValidUTF8(line[len(line)-maxLineBytes/2:], "")
		}
		text.WriteString(line)
	}
	return text.String()
}

// Join is errors.Join with the text of Lines.
func Join(all ...error) error {
	var joined list
	for _, err := range all {
		if err != nil {
			joined = append(joined, err)
		}
	}
	if len(joined) == 0 {
		return nil
	}
	return joined
}

type list []error

func (l list) Error() string   { return Lines(len(l), func(i int) string { return l[i].Error() }) }
func (l list) Unwrap() []error { return l }
