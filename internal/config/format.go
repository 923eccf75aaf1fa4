package config

import (
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// FormatDuration formats a duration without zero units: 1m, not 1m0s.
func FormatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// formatBytes formats a number of bytes with the largest unit that divides it.
func formatBytes(n int) string {
	switch {
	case n == 0 || n%(1<<10) != 0:
		return strconv.Itoa(n)
	case n%(1<<20) != 0:
		return strconv.Itoa(n>>10) + "KiB"
	}
	return strconv.Itoa(n>>20) + "MiB"
}

// firstWord abridges a text for a message. The rest may be the arguments of a program, which can be secret.
func firstWord(text string) string {
	if word, _, hasMore := strings.Cut(strings.TrimSpace(text), " "); hasMore {
		text = word + " …"
	}
	return notation.Abridge(text)
}
