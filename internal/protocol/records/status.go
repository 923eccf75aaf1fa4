package records

import (
	"fmt"
	"net/netip"
)

// Status is the status of a member: Dead or Removed if there is a verdict, Suspect if it is
// accused, else the status that the member publishes itself.
type Status uint8

// The statuses, in the order in which a member passes through them.
const (
	// StatusUnknown: the member is not known, or forgotten.
	StatusUnknown Status = iota
	// StatusJoining: the member is still merging the table of another member.
	StatusJoining
	// StatusUp: the member takes part fully.
	StatusUp
	// StatusSuspect: other members accuse it. It can refute.
	StatusSuspect
	// StatusLeaving: the member is leaving and still answers.
	StatusLeaving
	// StatusDead: the member did not answer. It can refute or restart.
	StatusDead
	// StatusRemoved: the member left, or an operator removed it. Only a new generation of it
	// can return.
	StatusRemoved
)

var statusNames = [...]string{"unknown", "joining", "up", "suspect", "leaving", "dead", "removed"}

// String returns the status in lower case.
func (s Status) String() string {
	if int(s) < len(statusNames) {
		return statusNames[s]
	}
	return "unknown"
}

// Live reports whether a member with this status takes part in the cluster: all but Dead,
// Removed and Unknown.
func (s Status) Live() bool { return s >= StatusJoining && s <= StatusLeaving }

// IsGone reports whether the status is Dead or Removed.
func (s Status) IsGone() bool { return s == StatusDead || s == StatusRemoved }

// MarshalText returns the status in lower case.
func (s Status) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads the output of MarshalText.
func (s *Status) UnmarshalText(text []byte) error {
	for i, name := range statusNames {
		if name == string(text) {
			*s = Status(i)
			return nil
		}
	}
	return fmt.Errorf("membership: unknown status %q", text)
}

// Endpoint is one address at which a member listens.
type Endpoint struct {
	// Network is the name of the transport: "udp" or "quic".
	Network string         `json:"network"`
	Address netip.AddrPort `json:"address"`
	// Scope names the networks from which the address can be reached. Empty means all.
	Scope string `json:"scope,omitempty"`
}

// ShareNetwork reports whether two nodes with these endpoints have a network in common.
func ShareNetwork(a, b []Endpoint) bool {
	for i := range a {
		for j := range b {
			if a[i].Network == b[j].Network {
				return true
			}
		}
	}
	return false
}
