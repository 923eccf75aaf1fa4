package config

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// Setting is one row of the table: everything that is known about one setting.
type Setting struct {
	// key is the name in a file: "udp.listen" is listen in section udp.
	key string
	// typeName is the type and unit in the documentation.
	typeName string
	// min, max and defaultValue are the range and the default in the notation of a
	// file, or empty if there is none.
	min, max, defaultValue string
	// isDefaultComputed is true if defaultValue is a description, such as "a fifth
	// of probe_interval". The package that uses the value computes the default.
	isDefaultComputed bool
	isRequired        bool
	isList            bool
	// hasNames is true for a list whose values are "name=value". In a file it may
	// also be a mapping.
	hasNames bool
	// isText: spaces and quotes are a part of the value.
	isText    bool
	isProgram bool
	// isSecret: no problem may quote the value.
	isSecret bool
	// description is one or more sentences for the documentation.
	description string
	// set parses values and stores the result; there is one value unless isList is
	// true. Its error describes the problem and the remedy.
	set func(s *Settings, values []string) error
	// get formats the stored value.
	get func(s *Settings) string
	// A list of records has the settings of one entry in fields, and setRecords in place of set.
	fields     []Setting
	setRecords func(s *Settings, entries []entry, report func(at Problem, message string))
	// pairs returns the names and values of the fields of a record, in turns.
	pairs func(entry *yaml.Node) ([]*yaml.Node, error)
	// identify returns the name and the text of entry i of a list, which was just set from value.
	identify func(s *Settings, i int, value string) (name, text string)
}

// WithDefault describes a default that is computed from other settings.
func (s Setting) WithDefault(description string) Setting {
	s.defaultValue, s.isDefaultComputed = description, true
	return s
}

// WithValue sets a fixed default in the notation of a file.
func (s Setting) WithValue(value string) Setting {
	s.defaultValue = value
	return s
}

// AsText marks a list whose entries are texts.
func (s Setting) AsText() Setting {
	s.isText = true
	return s
}

// Required marks a field of a record that has no default.
func (s Setting) Required() Setting {
	s.isRequired = true
	return s
}

// section returns the part of the key before the dot, or "".
func (s Setting) section() string {
	section, _, isNested := strings.Cut(s.key, ".")
	if !isNested {
		return ""
	}
	return section
}

func (s Setting) isOfTransport() bool { return slices.Contains(transportNames, s.section()) }

// variable returns the name of the environment variable.
func (s Setting) variable() string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(s.key, ".", "_"))
}

// addVariable returns the name of the environment variable that adds to a list.
func (s Setting) addVariable() string {
	return addPrefix + strings.TrimPrefix(s.variable(), variablePrefix)
}

// setOne returns a set function that parses one value.
func setOne[T any](field *T, parse func(string) (T, error)) func(*Settings, []string) error {
	return func(s *Settings, values []string) error {
		value, err := parse(values[0])
		if err == nil {
			*field = value
		}
		return err
	}
}

// Parsed is one value. parse returns it, or its problem.
func Parsed[T any](key, typeName string, parse func(string) (T, error), field *T, description string) Setting {
	return Setting{key: key, typeName: typeName, description: description, get: getOne(field, formatAny), set: setOne(field, parse)}
}

// List is a list of values. parse returns an entry, or its problem.
func List[T any](key, typeName string, parse func(string) (T, error), field *[]T, description string) Setting {
	return Setting{
		key: key, typeName: typeName, isList: true, description: description, get: getOne(field, formatList),
		identify: func(_ *Settings, i int, _ string) (name, text string) {
			return strconv.Quote(fmt.Sprint((*field)[i])), ""
		},
		set: func(s *Settings, values []string) error {
			all := make([]T, 0, len(values))
			for i, text := range values {
				value, err := parse(text)
				if err != nil {
					return fmt.Errorf("entry %d: %w", i+1, err)
				}
				all = append(all, value)
			}
			*field = all
			return nil
		},
	}
}

// Text is a string of minBytes to maxBytes.
func Text(key string, minBytes, maxBytes int, field *string, description string) Setting {
	return Setting{
		key: key, typeName: "text", isText: true, description: description, get: getOne(field, strconv.Quote),
		min: fmt.Sprint(minBytes), max: fmt.Sprintf("%d bytes", maxBytes),
		set: setOne(field, func(value string) (string, error) {
			if len(value) < minBytes || len(value) > maxBytes {
				return "", fmt.Errorf("%q has %d bytes: give %d to %d", firstWord(value), len(value), minBytes, maxBytes)
			}
			return value, nil
		}),
	}
}

// Program is a command line. It may have any character that is suspicious in another text.
func Program(key string, field *string, description string) Setting {
	s := Text(key, 1, 4096, field, description)
	s.isProgram = true
	return s
}

// parseChoice returns a parse function that accepts the given words.
func parseChoice[T ~string](words []string) func(string) (T, error) {
	return func(value string) (T, error) {
		if word := strings.ToLower(value); slices.Contains(words, word) {
			return T(word), nil
		}
		return "", fmt.Errorf("%q is not one of %s%s", notation.Abridge(value), strings.Join(words, ", "), suggest(value, words))
	}
}

// Choice is one of several words.
func Choice[T ~string](key string, words []string, field *T, description string) Setting {
	return Setting{
		key: key, typeName: strings.Join(words, ", "), description: description, get: getOne(field, formatAny),
		set: setOne(field, parseChoice[T](words)),
	}
}

// Choices is a list of words out of several.
func Choices(key string, words []string, field *[]string, description string) Setting {
	return List(key, "list of "+strings.Join(words, ", "), parseChoice[string](words), field, description)
}

// File is the name of a file. A relative name is resolved against the directory
// of the configuration file.
func File(key string, field *string, description string) Setting {
	return pathSetting(key, "file", field, description)
}

// Directory is like File for a directory.
func Directory(key string, field *string, description string) Setting {
	return pathSetting(key, "directory", field, description)
}

func pathSetting(key, typeName string, field *string, description string) Setting {
	return Setting{
		key: key, typeName: typeName, isText: true, description: description,
		get: func(s *Settings) string { return strconv.Quote(s.Expand(*field)) },
		set: func(s *Settings, values []string) error {
			if values[0] == "" {
				return fmt.Errorf("the name is empty: name a %s", typeName)
			}
			if name := unwrapped(values[0]); name != values[0] { // a node must not start in an empty directory beside its data
				return fmt.Errorf("%q has quotes, spaces or invisible characters around the name: write %s", notation.Abridge(values[0]), name)
			}
			*field = s.resolvePath(values[0])
			return nil
		},
	}
}

// Boolean is true or false, by default false.
func Boolean(key string, field *bool, description string) Setting {
	return Setting{
		key: key, typeName: "true or false", defaultValue: "false", description: description, get: getOne(field, strconv.FormatBool),
		set: setOne(field, notation.Bool),
	}
}

// rangeError returns the problem of a number that was parsed with the error err, or nil. The range is the
// remedy, unless err has one.
func rangeError(value string, err error, isInRange bool, least, most any) error {
	switch {
	case errors.Is(err, notation.ErrRange), err == nil && !isInRange:
		return fmt.Errorf("%s is out of range: give %v to %v", notation.Abridge(value), least, most)
	case err != nil && !strings.Contains(err.Error(), ": write "):
		return fmt.Errorf("%w: give %v to %v", err, least, most)
	}
	return err
}

// Duration is a time with its unit.
func Duration(key string, least, most, defaultValue time.Duration, field *time.Duration, description string) Setting {
	return Setting{
		key: key, typeName: "duration", min: FormatDuration(least), max: FormatDuration(most), defaultValue: FormatDuration(defaultValue),
		description: description, get: getOne(field, FormatDuration),
		set: setOne(field, func(value string) (time.Duration, error) {
			d, err := notation.Duration(value)
			return d, rangeError(value, err, d >= least && d <= most, FormatDuration(least), FormatDuration(most))
		}),
	}
}

// Number is an integer. unit may be empty.
func Number[T int | uint32 | uint64](key, unit string, least, most, defaultValue T, field *T, description string) Setting {
	return Setting{
		key: key, typeName: strings.TrimSuffix("number of "+unit, " of "), min: fmt.Sprint(least), max: fmt.Sprint(most), defaultValue: fmt.Sprint(defaultValue),
		description: description, get: getOne(field, formatAny),
		set: setOne(field, func(value string) (T, error) {
			n, err := notation.Int(value)
			return T(n), rangeError(value, err, n >= 0 && uint64(n) >= uint64(least) && uint64(n) <= uint64(most), least, most)
		}),
	}
}

// Size is a number of bytes, optionally in KiB or MiB.
func Size(key string, least, most, defaultValue int, field *int, description string) Setting {
	return Setting{
		key: key, typeName: "bytes", min: formatBytes(least), max: formatBytes(most), defaultValue: formatBytes(defaultValue),
		description: description, get: getOne(field, formatBytes),
		set: setOne(field, func(value string) (int, error) {
			n, err := notation.Bytes(value)
			return int(n), rangeError(value, err, n >= int64(least) && n <= int64(most), formatBytes(least), formatBytes(most))
		}),
	}
}

// Fraction is a number from 0 to 1. Its default is 0.
func Fraction(key string, field *float64, description string) Setting {
	return Setting{
		key: key, typeName: "fraction", min: "0", max: "1", defaultValue: "0",
		description: description, get: getOne(field, formatAny),
		set: setOne(field, func(value string) (float64, error) {
			f, err := notation.Fraction(value)
			return f, rangeError(value, err, f >= 0 && f <= 1, 0, 1)
		}),
	}
}

// listen is the address to which a transport is bound. Without a port it has DefaultPort. A port
// without an IP address stands for all addresses.
func listen(key string, field *netip.AddrPort, description string) Setting {
	row := address(key, true, field, description+" The default port is 7946.")
	parse := row.set
	row.set = func(s *Settings, values []string) error {
		text := values[0]
		if _, err := strconv.ParseUint(text, 10, 16); err == nil {
			text = ":" + text
		}
		if port, ok := strings.CutPrefix(text, "*"); ok {
			text = "[" + allAddresses().String() + "]" + port
		}
		text = WithoutLocalhost(text)
		if strings.HasPrefix(text, ":") && !strings.HasPrefix(text, "::") {
			text = "[" + allAddresses().String() + "]" + text
		}
		if complete := discovery.WithPort(text, DefaultPort); isAddressPort(complete) {
			text = complete
		}
		return parse(s, []string{text})
	}
	return row
}

// WithoutLocalhost replaces the host localhost with its IP address.
func WithoutLocalhost(address string) string {
	if host, _, _ := strings.Cut(address, ":"); strings.EqualFold(host, "localhost") {
		return "127.0.0.1" + address[len(host):]
	}
	return address
}

func isAddressPort(text string) bool {
	_, err := netip.ParseAddrPort(text)
	return err == nil
}

// address is an IP address with a port. If allowPortZero is true, port 0 is valid, and the
// default.
func address(key string, allowPortZero bool, field *netip.AddrPort, description string) Setting {
	return Setting{
		key: key, typeName: "address:port", description: description, get: getOne(field, formatAddress),
		set: setOne(field, func(value string) (netip.AddrPort, error) {
			text := WithoutLocalhost(value)
			if complete := discovery.WithPort(text, 0); allowPortZero && isAddressPort(complete) {
				text = complete
			}
			a, err := netip.ParseAddrPort(text)
			if err != nil {
				return a, fmt.Errorf("%q is not an IP address with a port: write it like 192.0.2.1:7946 or \"[2001:db8::1]:7946\"", notation.Abridge(value))
			}
			if a.Port() == 0 && !allowPortZero {
				return a, fmt.Errorf("%q has port 0: give the port at which other nodes reach this node", value)
			}
			return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()), nil
		}),
	}
}

// AcceptAny is a parse function for list that accepts every text.
func AcceptAny(text string) (string, error) { return text, nil }

// NamedTexts is a mapping of names to texts.
func NamedTexts(key string, field *map[string]string, description string) Setting {
	return Setting{
		key: key, typeName: "names with text", isList: true, hasNames: true, isText: true, description: description, get: getOne(field, formatNames),
		identify: func(_ *Settings, _ int, pair string) (name, text string) {
			name, _, _ = strings.Cut(pair, "=")
			return strconv.Quote(name), pair
		},
		set: func(s *Settings, values []string) error {
			all := make(map[string]string, len(values))
			for _, pair := range values {
				name, value, ok := strings.Cut(pair, "=")
				if !ok || name == "" {
					return fmt.Errorf("%q has no name: write it like name=value", notation.Abridge(pair))
				}
				if _, isRepeated := all[name]; isRepeated {
					return fmt.Errorf("%q is set twice: keep one", notation.Abridge(name))
				}
				all[name] = value
			}
			*field = all
			return nil
		},
	}
}

// namedAddresses is a mapping of names to ports or addresses. Package hearsay checks the values.
func namedAddresses(key string, field *map[string]string, description string) Setting {
	s := NamedTexts(key, field, description)
	s.typeName = "names with port or address"
	return s
}

// ParsePrefix is a parse function for a list of address prefixes.
func ParsePrefix(value string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(strings.Trim(value, "[]")); err == nil {
		return a.Prefix(a.BitLen())
	}
	p, err := netip.ParsePrefix(value)
	if err != nil {
		return p, fmt.Errorf("%q is not an address prefix: write it like 10.0.0.0/8 or 2001:db8::/32", notation.Abridge(value))
	}
	if p.Masked() != p {
		return p, fmt.Errorf("%q has bits set beyond its length: write %s", value, p.Masked())
	}
	return p, nil
}
