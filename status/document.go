package status

import (
	"net/netip"
	"reflect"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// document is the JSON document of a node. Its names are stable.
type document struct {
	Node      identity           `json:"node"`
	View      *hearsay.View      `json:"view"`
	Agreement *hearsay.Agreement `json:"agreement"`
	Findings  []hearsay.Finding  `json:"findings"`
	Keys      []transport.Key    `json:"keys"`
	Stats     map[string]any     `json:"stats"`
}

type identity struct {
	ID         string                    `json:"id"`
	Cluster    string                    `json:"cluster"`
	Generation hearsay.Generation        `json:"generation"`
	Addresses  map[string]netip.AddrPort `json:"addresses"`
	Observer   bool                      `json:"observer"`
	Joined     bool                      `json:"joined"`
	Isolated   bool                      `json:"isolated"`
	NotReady   string                    `json:"not_ready,omitempty"`
	SeedError  string                    `json:"seed_error,omitempty"`
	// Unreachable is nil if other members reach the node.
	Unreachable *unreachable `json:"unreachable,omitempty"`
	Ended       string       `json:"ended,omitempty"`
}

type unreachable struct {
	Advertised []hearsay.Endpoint `json:"advertised"`
	Observed   netip.AddrPort     `json:"observed"`
	SharedWith string             `json:"shared_with,omitempty"`
}

func documentOf(s *snapshot) document {
	d := document{
		Node: identity{
			ID: s.id, Cluster: s.cluster, Generation: s.generation, Addresses: s.addresses,
			Observer: s.observer, Joined: s.joined, Isolated: s.isolated,
		},
		View:      s.view,
		Agreement: s.agreement,
		Findings:  s.findings,
		Keys:      s.keys,
		Stats:     fieldsOf(reflect.ValueOf(s.stats)),
	}
	if s.notReady != nil {
		d.Node.NotReady = s.notReady.Error()
	}
	if s.seedError != nil {
		d.Node.SeedError = s.seedError.Error()
	}
	if p := s.unreachable; p != nil {
		d.Node.Unreachable = &unreachable{p.Advertised, p.Observed, p.SharedWith}
	}
	if s.ended != nil {
		d.Node.Ended = s.ended.Error()
	}
	return d
}

// member is the JSON document of one member, with its metadata.
type member struct {
	hearsay.Member
	Metadata *metadata `json:"metadata,omitempty"`
}

type metadata struct {
	Roles   []string          `json:"roles,omitempty"`
	Labels  map[string]string `json:"labels,omitempty"`
	Version string            `json:"version,omitempty"`
}

func memberOf(node *hearsay.Node, id string) (member, bool) {
	found, ok := node.View().Get(id)
	m := member{Member: found}
	if published, hasMetadata := node.Metadata().Of(id); ok && hasMetadata {
		m.Metadata = &metadata{published.Roles, published.Labels, published.Version}
	}
	return m, ok
}

// fieldsOf returns the JSON form of a struct of counters. It uses reflection,
// so that a new counter needs no change here.
func fieldsOf(v reflect.Value) map[string]any {
	object := make(map[string]any, v.NumField())
	for field, value := range v.Fields() {
		name := snakeCase(field.Name)
		switch value := value.Interface().(type) {
		case time.Duration:
			object[name+"_seconds"] = value.Seconds()
		case membership.Durations: // the buckets are only useful as metrics
			object[name] = map[string]any{"count": value.Count, "sum_seconds": value.Sum.Seconds()}
		case map[string]transport.Stats:
			networks := make(map[string]any, len(value))
			for network, part := range value {
				networks[network] = fieldsOf(reflect.ValueOf(part))
			}
			object[name] = networks
		default:
			object[name] = valueOf(reflect.ValueOf(value))
		}
	}
	return object
}

// valueOf returns the JSON form of a field: a number, a struct, or the array
// that counts dropped messages by cause.
func valueOf(v reflect.Value) any {
	switch v.Kind() {
	case reflect.Struct:
		return fieldsOf(v)
	case reflect.Array:
		causes := make(map[string]any, v.Len())
		for i := range v.Len() {
			causes[causeName(transport.DropCause(i))] = v.Index(i).Interface()
		}
		return causes
	}
	return v.Interface()
}

// causeName returns the name of a cause in labels and in JSON.
func causeName(cause transport.DropCause) string {
	return strings.ReplaceAll(cause.String(), " ", "_")
}

// snakeCase converts the name of a Go field to snake_case.
func snakeCase(name string) string {
	var b strings.Builder
	for i, r := range name {
		if i > 0 && r >= 'A' && r <= 'Z' {
			b.WriteByte('_')
		}
		b.WriteRune(r)
	}
	return strings.ToLower(b.String())
}
