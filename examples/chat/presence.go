package main

import (
	"slices"
	"sync/atomic"

	pb "github.com/hearsay-gossip/hearsay/examples/chat/gen"
)

// presence knows who has a stream open on any member. It is member state, so the users of a member that crashes vanish with it.
type presence struct {
	replica *pb.PresenceReplica
	// lastKey numbers this member's visits. Names would not do: a user can have several streams, and a key has at most 96 bytes.
	lastKey atomic.Uint64
}

func (p *presence) enter(room, user string) (leave func(), err error) {
	key := p.lastKey.Add(1)
	leave = func() { _ = p.replica.RemoveVisitsEntry(key) } // it fails only once the member has stopped
	return leave, p.replica.SetVisitsEntry(key, &pb.Visit{Room: room, User: user})
}

func (p *presence) usersIn(room string) []string {
	users := []string{}
	for _, member := range p.replica.All() {
		for _, visit := range member.Visits {
			if visit.Room == room {
				users = append(users, visit.User)
			}
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}
