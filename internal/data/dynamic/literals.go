package dynamic

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/wire"
)

// ParseKey returns the key of a map for its text. A key has only one text, which is that of fmt.Sprint.
func ParseKey(f *Field, text string) (any, error) {
	switch {
	case !utf8.ValidString(text):
		return nil, errNotText
	case f.Kind == KindBool && (text == "true" || text == "false"):
		return text == "true", nil
	}
	key, err := scalarFromJSON(f, text)
	if err == nil && fmt.Sprint(key) != text {
		return nil, mismatch(text, fmt.Sprint(key))
	}
	return key, err
}

func scalarFromJSON(f *Field, tree any) (any, error) {
	text, isString := tree.(string)
	switch f.Kind {
	case KindBool:
		if _, ok := tree.(bool); !ok {
			return nil, mismatch(tree, "true or false")
		}
		return tree, nil
	case KindString:
		if !isString {
			return nil, mismatch(tree, "a string in double quotes")
		}
		return text, nil
	case KindBytes:
		standard := strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(text, "="))
		bytes, err := base64.RawStdEncoding.DecodeString(standard)
		if err != nil || !isString {
			return nil, mismatch(tree, "a string in base64")
		}
		return bytes, nil
	case KindEnum:
		return enumFromJSON(f.enum, tree)
	}
	if number, ok := tree.(json.Number); ok {
		text = number.String()
	}
	value, err := parseNumber(f.Kind.Plain(), text)
	if err != nil {
		return nil, mismatch(tree, "a decimal number of the type "+f.TypeName())
	}
	return value, nil
}

func enumFromJSON(e *enum, tree any) (any, error) {
	switch v := tree.(type) {
	case nil:
		if e == nullValue {
			return Enum(0), nil
		}
	case string:
		if number, ok := e.numbers[v]; ok {
			return Enum(number), nil
		}
	case json.Number:
		if number, err := strconv.ParseInt(plainInteger(v.String()), 10, 32); err == nil {
			return Enum(number), nil
		}
	}
	return nil, mismatch(tree, oneOf(slices.Sorted(maps.Keys(e.numbers))))
}

func parseNumber(kind Kind, text string) (any, error) {
	if !json.Valid([]byte(text)) && text != "NaN" && strings.TrimPrefix(text, "-") != "Infinity" {
		return nil, strconv.ErrSyntax // such as 010 or 0x10
	}
	integer := plainInteger(text)
	switch kind {
	case KindInt32:
		v, err := strconv.ParseInt(integer, 10, 32)
		return int32(v), err
	case KindInt64:
		return strconv.ParseInt(integer, 10, 64)
	case KindUint32:
		v, err := strconv.ParseUint(integer, 10, 32)
		return uint32(v), err
	case KindUint64:
		return strconv.ParseUint(integer, 10, 64)
	case KindFloat:
		v, err := strconv.ParseFloat(text, 32)
		return float32(v), err
	}
	return strconv.ParseFloat(text, 64)
}

// plainInteger rewrites a JSON number whose value is whole, such as 1e3 or 1.00, without fraction and exponent. It moves digits,
// because a float64 would round them. Any other text, and a number too long for 64 bits, stays as it is.
func plainInteger(text string) string {
	const maxDigits = 20
	if !strings.ContainsAny(text, ".eE") && text != "-0" {
		return text
	}
	parts := jsonNumber.FindStringSubmatch(text)
	if parts == nil {
		return text
	}
	sign, whole, fraction := parts[1], parts[2], parts[3]
	digits := strings.TrimLeft(whole+fraction, "0")
	significant := strings.TrimRight(digits, "0")
	if significant == "" {
		return "0"
	}
	exponent, err := strconv.ParseInt(cmp.Or(parts[4], "0"), 10, 32)
	zeros := exponent + int64(len(digits)-len(significant)-len(fraction))
	if err != nil || zeros < 0 || zeros > maxDigits {
		return text
	}
	return sign + significant + strings.Repeat("0", int(zeros))
}

// jsonNumber captures the sign, the whole part, the fraction and the exponent of a number.
var jsonNumber = regexp.MustCompile(`^(-?)([0-9]+)(?:\.([0-9]+))?(?:[eE]([-+]?[0-9]+))?$`)

func timestampFromJSON(t *Type, tree any) (*Message, error) {
	text, _ := tree.(string)
	parsed, err := time.Parse(time.RFC3339Nano, text)
	stamp := wire.NewTimestamp(parsed)
	if err != nil || !stamp.IsValid() {
		return nil, mismatch(tree, `a time such as "2030-01-31T12:00:00Z"`)
	}
	return messageOf(t, stamp.Seconds, stamp.Nanos), nil
}

func durationFromJSON(t *Type, tree any) (*Message, error) {
	const fractionDigits = 9
	text, _ := tree.(string)
	text, hasUnit := strings.CutSuffix(text, "s")
	text, isNegative := strings.CutPrefix(text, "-")
	whole, fraction, _ := strings.Cut(text, ".")
	seconds, secondsErr := strconv.ParseUint(whole, 10, 63)
	nanos, nanosErr := strconv.ParseUint("0"+fraction, 10, 31)
	d := wire.Duration{Seconds: int64(seconds), Nanos: int32(nanos) * int32(math.Pow10(fractionDigits-len(fraction)))}
	if !hasUnit || secondsErr != nil || nanosErr != nil || len(fraction) > fractionDigits || !d.IsValid() {
		return nil, mismatch(tree, `seconds, such as "90s" or "0.5s"`)
	}
	if isNegative {
		return messageOf(t, -d.Seconds, -d.Nanos), nil
	}
	return messageOf(t, d.Seconds, d.Nanos), nil
}

func (c *converter) fieldMask(t *Type, tree any) (*Message, error) {
	text, ok := tree.(string)
	if !ok {
		return nil, mismatch(tree, `paths, such as "name,owner.nodeId"`)
	}
	m := newMessage(t)
	for path := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
		if !IsName(path) {
			return nil, mismatch(path, `a path, such as "owner.nodeId"`)
		}
		var name strings.Builder
		for _, r := range path {
			if unicode.IsUpper(r) {
				name.WriteByte('_')
			}
			name.WriteRune(unicode.ToLower(r))
		}
		if err := c.countElement(c.listedBytes, name.String()); err != nil {
			return nil, err
		}
		m.add(t.Fields[0], name.String())
	}
	return m, nil
}
