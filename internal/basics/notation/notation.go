package notation

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ErrRange is the error for a number that does not fit 64 bits.
var ErrRange = errors.New("out of range")

// Abridge shortens a value for a message.
func Abridge(value string) string {
	const maxBytes = 40
	if len(value) <= maxBytes {
		return value
	}
	return strings.ToValidUTF8(value[:maxBytes], "") + "…"
}

var quoted = regexp.MustCompile(`^"([^"']*)"$|^'([^"']*)'$`)

// Trim removes the spaces and quotes around a number, an address or a keyword. Docker and systemd leave them in variables.
func Trim(value string) string {
	return strings.TrimSpace(quoted.ReplaceAllString(strings.TrimSpace(value), "$1$2"))
}

// Line returns the value in a line of a file, without the comment after a #.
func Line(line string) string {
	value, _, _ := strings.Cut(line, "#")
	return Trim(value)
}

// Bool parses true and false, yes and no, on and off, 1 and 0, in any case.
func Bool(value string) (bool, error) {
	switch strings.ToLower(Trim(value)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither true nor false: write one of the two", Abridge(value))
}

var (
	// quantity is a number and its unit. Underscores may set groups of three digits apart.
	quantity = regexp.MustCompile(`^([+-]?(?:\d{1,3}(?:_\d{3})+|\d*)(?:\.\d*)?(?:[eE][+-]?\d\d?)?)[ \t]*([\pL%]*)[ \t]*`)
	// withComma and grouped have a decimal mark or a mark for thousands, depending on the country.
	withComma = regexp.MustCompile(`\d,\d`)
	grouped   = regexp.MustCompile(`^[+-]?[1-9]\d{0,2}(\.\d{3})+`)
)

// maxNumberBytes bounds the time for a number.
const maxNumberBytes = 200

// cutQuantity returns the number at the start of a text, or nil, with its unit and the rest.
func cutQuantity(text string) (number *big.Rat, unit, rest string) {
	match := quantity.FindStringSubmatch(text)
	if len(match[1]) <= maxNumberBytes {
		number, _ = new(big.Rat).SetString(strings.ReplaceAll(match[1], "_", ""))
	}
	return number, match[2], text[len(match[0]):]
}

// checkComma returns an error for a value like 1,5 or 1,500.
func checkComma(value string) error {
	if withComma.MatchString(value) {
		return fmt.Errorf("%q has a comma, whose meaning depends on the locale: write numbers like 1500 or 1.5", Abridge(value))
	}
	return nil
}

// checkGroups returns an error for a whole number like 1.500.
func checkGroups(value string) error {
	if grouped.MatchString(value) {
		return fmt.Errorf("%q is ambiguous across locales: write %s", Abridge(value), Abridge(strings.ReplaceAll(value, ".", "")))
	}
	return nil
}

// whole returns a number without its fraction.
func whole(number *big.Rat) (int64, error) {
	n := new(big.Int).Quo(number.Num(), number.Denom())
	if !n.IsInt64() {
		return 0, ErrRange
	}
	return n.Int64(), nil
}

func times(number *big.Rat, factor int64) *big.Rat {
	return new(big.Rat).Mul(number, big.NewRat(factor, 1))
}

// Int parses a whole number: 1000, 1_000, 1e3, 1000.0.
func Int(value string) (int64, error) {
	value = Trim(value)
	if err := cmp.Or(checkComma(value), checkGroups(value)); err != nil {
		return 0, err
	}
	number, unit, rest := cutQuantity(value)
	if number == nil || unit+rest != "" || !number.IsInt() {
		return 0, fmt.Errorf("%q is not a whole number", Abridge(value))
	}
	return whole(number)
}

// Fraction parses a share: 0.05, 5 %.
func Fraction(value string) (float64, error) {
	if err := checkComma(value); err != nil {
		return 0, err
	}
	number, unit, rest := cutQuantity(Trim(value))
	if number == nil || unit != "" && unit != "%" || rest != "" {
		return 0, fmt.Errorf("%q is not a number", Abridge(value))
	}
	if unit == "%" {
		number.Mul(number, big.NewRat(1, 100))
	}
	share, _ := number.Float64()
	return share, nil
}

var byteUnit = regexp.MustCompile(`^(?:([KMG])(I?))?(?:B|BYTES?)?$`)

// Bytes parses a size: 1160, 64KiB, 1.5 mib, 4Mi.
func Bytes(value string) (int64, error) {
	value = Trim(value)
	number, name, rest := cutQuantity(value)
	unit := byteUnit.FindStringSubmatch(strings.ToUpper(name))
	isPlain := unit == nil || unit[1] == ""
	if err := checkComma(value); err != nil {
		return 0, err
	}
	if err := checkGroups(value); err != nil && isPlain {
		return 0, err
	}
	if number == nil || unit == nil || rest != "" || isPlain && !number.IsInt() {
		return 0, fmt.Errorf("%q is not a number of bytes: write it like 1160, 64KiB or 4MiB", Abridge(value))
	}
	power := slices.Index([]string{"", "K", "M", "G"}, unit[1])
	if power > 0 && unit[2] == "" {
		return 0, fmt.Errorf("%q could be a binary or a decimal size: write %s%siB or %s", Abridge(value),
			Trim(strings.TrimSuffix(value, name)), unit[1], times(number, []int64{1, 1e3, 1e6, 1e9}[power]).FloatString(0))
	}
	return whole(times(number, 1<<(10*power)))
}

var timeUnits = map[time.Duration][]string{
	time.Nanosecond:    {"ns", "nanosecond", "nanoseconds"},
	time.Microsecond:   {"us", "µs", "μs", "usec", "microsecond", "microseconds"},
	time.Millisecond:   {"ms", "msec", "msecs", "millis", "millisecond", "milliseconds"},
	time.Second:        {"s", "sec", "secs", "second", "seconds"},
	time.Minute:        {"m", "min", "mins", "minute", "minutes"},
	time.Hour:          {"h", "hr", "hrs", "hour", "hours"},
	24 * time.Hour:     {"d", "day", "days"},
	7 * 24 * time.Hour: {"w", "week", "weeks"},
}

func timeUnit(name string) time.Duration {
	for unit, names := range timeUnits {
		if slices.Contains(names, strings.ToLower(name)) {
			return unit
		}
	}
	return 0
}

// isoDuration is the form of ISO 8601, without months and years.
var isoDuration = regexp.MustCompile(`^(?i)P(\d+[DW])?(?:T([\d.HMS]+))?$`)

// Duration parses a duration: 100ms, 1.5 s, 2 minutes, 1h 30m, 7d, PT5S.
func Duration(value string) (time.Duration, error) {
	value = Trim(value)
	if err := checkComma(value); err != nil {
		return 0, err
	}
	text, isNegative := strings.CutPrefix(value, "-")
	if iso := isoDuration.FindStringSubmatch(text); iso != nil {
		text = strings.ToLower(iso[1] + iso[2])
	}
	sum := new(big.Rat)
	for isFirst := true; isFirst || text != ""; isFirst = false {
		number, unit, rest := cutQuantity(text)
		switch isOnly := number != nil && isFirst && rest == ""; {
		case isOnly && unit == "" && number.Sign() == 0:
			return 0, nil
		case isOnly && unit == "":
			return 0, fmt.Errorf("%s has no unit: write %[1]ss or %[1]sms", Abridge(value))
		case isOnly && unit == "M":
			return 0, fmt.Errorf("%q can be minutes or months: write %s, or days like 30d", Abridge(value), strings.ToLower(Abridge(value)))
		case number == nil || number.Sign() < 0 || timeUnit(unit) == 0:
			return 0, fmt.Errorf("%q is not a duration: write it like 100ms, 1.5s or 2m", Abridge(value))
		}
		sum.Add(sum, times(number, int64(timeUnit(unit))))
		text = rest
	}
	if isNegative {
		sum.Neg(sum)
	}
	n, err := whole(sum)
	return time.Duration(n), err
}

// noEntry matches a port, and the start of a comment or of a remark.
var noEntry = regexp.MustCompile(`^(:?\d+$|[#(=-]|//|:$)`)

// Expiry reads a time in RFC 3339, which may have a space in place of the T. It refuses times up to 1970, because many programs write one
// for "never".
func Expiry(value string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339Nano, strings.Replace(value, " ", "T", 1))
	if err != nil || at.Unix() <= 0 || at.UTC().Year() > 9999 {
		return at, errors.New(`give a time such as "2030-01-31T12:00:00Z", or omit it for a value that never expires`)
	}
	return at, nil
}

// Words splits a list whose entries have no spaces, such as addresses, at commas, semicolons and spaces. It may
// have the brackets and quotes of JSON. A part such as "host 7946" stays whole, so that it is refused.
func Words(list string) []string {
	list = Trim(list)
	if inner, ok := strings.CutPrefix(list, "["); ok && strings.HasSuffix(inner, "]") {
		first, _, _ := strings.Cut(inner, "]")
		if address, err := netip.ParseAddr(first); err != nil || !address.Is6() {
			list = strings.TrimSuffix(inner, "]")
		}
	}
	var words []string
	for part := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ';' }) {
		found := strings.Fields(part)
		if len(found) > 1 && slices.ContainsFunc(found, noEntry.MatchString) {
			found = []string{part}
		}
		for _, word := range found {
			words = append(words, Trim(word))
		}
	}
	return words
}

var hostName = regexp.MustCompile(`^\w[\w.-]*$`)

// IsHost reports whether a text has the form of a host name or an IP address.
func IsHost(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil || hostName.MatchString(text) && strings.Trim(text, "0123456789.") != ""
}
