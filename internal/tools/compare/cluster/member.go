package main

import (
	"context"
	"crypto/rand"
)

// member is one node of a cluster, seen through the API of its library. The methods that begin
// with sees are called every few milliseconds, so they must be fast.
type member interface {
	// address returns the address at which other nodes can join this one.
	address() string
	// seesAll reports whether the member list has n members, including this one, and all of
	// them are alive.
	seesAll(n int) bool
	// seesMeta reports whether value is the last known metadata of another member.
	seesMeta(id, value string) bool
	// seesLeave reports whether another member is known to be leaving or to have left.
	seesLeave(id string) bool
	// seesGone reports whether another member is no longer among the live members.
	seesGone(id string) bool

	// update changes the metadata of this member. It may wait until the update was sent, or
	// until ctx ends, which is not an error.
	update(ctx context.Context, value string) error
	// leave makes this member leave the cluster. It may wait like update.
	leave(ctx context.Context) error
	// crash closes the sockets without a leave.
	crash()
	// sent returns the traffic since the start.
	sent() traffic
}

// traffic is the payload that a node has passed to the system, with framing and encryption. The
// bytes of a stream count at the end that has dialled, in both directions.
type traffic struct {
	packets, packetBytes, streamBytes uint64
}

func (t traffic) plus(o traffic) traffic {
	return traffic{t.packets + o.packets, t.packetBytes + o.packetBytes, t.streamBytes + o.streamBytes}
}

func (t traffic) minus(o traffic) traffic {
	return traffic{t.packets - o.packets, t.packetBytes - o.packetBytes, t.streamBytes - o.streamBytes}
}

// library starts the members of one cluster.
type library interface {
	// start starts a node on a port of 127.0.0.1. If seed is not empty, the node joins it.
	start(id, seed string) (member, error)
}

// The names of the libraries in tables.
const (
	nameHearsay    = "hearsay"
	nameQUIC       = "hearsay, QUIC"
	nameTCP        = "hearsay, TCP"
	nameMemberlist = "memberlist"
	nameJumbo      = "hearsay, jumbo frames"
	nameBare       = "bare quic-go"
)

// moduleQUIC is the last part of the path of quic-go's module, for its version.
const moduleQUIC = "quic-go"

// openLibrary returns a library with its default configuration. If sealed is set, the members
// share a new key.
func openLibrary(name string, sealed bool) library {
	var key []byte
	if sealed {
		key = make([]byte, 32)
		rand.Read(key)
	}
	if name == nameMemberlist {
		return memberlistLibrary{key}
	}
	return hearsayLibrary{key: key}
}
