package codegen

import (
	"strings"
	"unicode"

	"golang.org/x/mod/module"
)

// initialisms maps words in lower case to their form in Go names.
var initialisms = map[string]string{}

func init() {
	const words = `ACL AEAD ALPN API ASCII CA CIDR CPU CRC DB DNS EOF GC GUID HLC HMAC HTML HTTP HTTPS
		ID IO IP JSON LAN MAC MTU NAT OS PEM PID QPS QUIC RAM RPC RTT SAN SHA SLA SQL SSH TCP TLS TTL
		UDP UI UID URI URL UTC UTF8 UUID VM WAN XML YAML`
	for word := range strings.FieldsSeq(words) {
		initialisms[strings.ToLower(word)] = word
		initialisms[strings.ToLower(word)+"s"] = word + "s"
	}
	// These are other words, not plurals of an initialism.
	for _, word := range []string{"dbs", "gcs", "ios", "oss", "macs", "sans", "lans", "wans"} {
		delete(initialisms, word)
	}
}

// goName converts a protobuf name in any usual style to an exported Go name. Both
// observed_ip and observedIp become ObservedIP.
func goName(name string) string {
	var b strings.Builder
	for _, word := range words(name) {
		lower := strings.ToLower(word)
		if upper, ok := initialisms[lower]; ok {
			b.WriteString(upper)
			continue
		}
		b.WriteString(strings.ToUpper(lower[:1]) + lower[1:])
	}
	return exported(b.String())
}

// typeName converts the name of a message or an enum to an exported Go name. Such names
// are in camel case by convention, so their capitals do not change.
func typeName(name string) string {
	var b strings.Builder
	for part := range strings.SplitSeq(name, "_") {
		if part != "" {
			b.WriteString(strings.ToUpper(part[:1]) + part[1:])
		}
	}
	return exported(b.String())
}

// exported adds an X to a name that does not start with a capital letter.
func exported(name string) string {
	if name == "" || !unicode.IsUpper(rune(name[0])) {
		return "X" + name
	}
	return name
}

// words splits a name at underscores and at capitals that start a word. nodeID and
// HTTPServer have two words each.
func words(name string) []string {
	var list []string
	for part := range strings.SplitSeq(name, "_") {
		start := 0
		for i := 1; i < len(part); i++ {
			begins := isUpper(part[i]) && !isUpper(part[i-1])
			ends := isUpper(part[i]) && i+1 < len(part) && isLower(part[i+1])
			if begins || ends {
				list = append(list, part[start:i])
				start = i
			}
		}
		if part != "" {
			list = append(list, part[start:])
		}
	}
	return list
}

func isUpper(c byte) bool { return 'A' <= c && c <= 'Z' }
func isLower(c byte) bool { return 'a' <= c && c <= 'z' }

// snakeName converts a Go name to lower case with underscores.
func snakeName(name string) string {
	return strings.ToLower(strings.Join(words(name), "_"))
}

// constantSuffix returns the name of an enum value without the prefix that it has by
// convention. NODE_STATUS_UP of the enum NodeStatus becomes UP.
func constantSuffix(enum, value string) string {
	prefix := strings.ToUpper(snakeName(enum)) + "_"
	if rest, ok := strings.CutPrefix(value, prefix); ok && strings.Trim(rest, "_") != "" {
		return rest
	}
	return value
}

// scope is a set of used names.
type scope map[string]bool

func newScope(taken ...string) scope {
	s := scope{}
	for _, name := range taken {
		s[name] = true
	}
	return s
}

// take adds a name and returns it. A name that is already used gets underscores.
func (s scope) take(name string) string {
	for s[name] {
		name += "_"
	}
	s[name] = true
	return name
}

// methodNames are the exported methods of messages. A field cannot have such a name.
var methodNames = []string{
	"AppendTo", "Clone", "CopyFrom", "Equal", "MergeWithin", "ProtoDescriptor", "Reset", "Size",
	"Unmarshal", "UnmarshalLimits", "UnmarshalWithin", "UnknownFields",
}

// systems are the last words of file names that Go builds only for one system, for one
// processor or for tests.
var systems = newScope(strings.Fields(`aix android darwin dragonfly freebsd hurd illumos ios js linux nacl netbsd
	openbsd plan9 solaris wasip1 windows zos 386 amd64 amd64p32 arm armbe arm64 arm64be loong64 mips mipsle
	mips64 mips64le mips64p32 mips64p32le ppc ppc64 ppc64le riscv riscv64 s390 s390x sparc sparc64 wasm
	unix test`)...)

// fileName returns the file name for a Go type, without the ending.
func fileName(typeName string) string {
	name := snakeName(typeName)
	last := name[strings.LastIndexByte(name, '_')+1:]
	if systems[last] || name == descriptorFile || module.CheckFilePath(name) != nil { // Windows has no file aux.go
		name += "_type"
	}
	return name
}
