package cli

import (
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

// IsTerminal reports whether w is a character device, such as a terminal.
func IsTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	state, err := file.Stat()
	return err == nil && state.Mode()&os.ModeCharDevice != 0
}

// Word returns a text from the cluster as one word that is safe for a terminal.
// It quotes texts with spaces, quotes, characters that are not printable, or bytes that are
// not UTF-8. An empty text is "-".
func Word(text string) string {
	switch {
	case text == "":
		return "-"
	case text == "-" || !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return r == '"' || !unicode.IsGraphic(r) || unicode.IsSpace(r) }):
		return strconv.QuoteToGraphic(text)
	}
	return text
}

var plainShellWord = regexp.MustCompile(`^[\w./:@,+-]+$`)

// ShellWord returns a text as one argument for a shell, safe for a terminal.
func ShellWord(text string) string {
	switch {
	case plainShellWord.MatchString(text):
		return text
	case terminal.Printable(text) == text:
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	quoted := strconv.QuoteToGraphic(text)
	return "$'" + strings.ReplaceAll(quoted[1:len(quoted)-1], "'", `\'`) + "'"
}
