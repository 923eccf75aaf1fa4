package config

import (
	"strconv"
	"strings"
	"time"
)

// formatDuration formats a duration without zero units: 1m, not 1m0s.
func formatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// byteUnits are the suffixes of a number of bytes.
var byteUnits = []struct {
	suffix string
	bytes  int64
}{{"MiB", 1 << 20}, {"KiB", 1 << 10}}

// formatBytes formats a number of bytes with the largest unit that divides it.
func formatBytes(n int) string {
	for _, unit := range byteUnits {
		if n != 0 && int64(n)%unit.bytes == 0 {
			return strconv.FormatInt(int64(n)/unit.bytes, 10) + unit.suffix
		}
	}
	return strconv.Itoa(n)
}
