//go:build unix

package compat

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// buildBridge adds testdata/bridge to the programs of a version, whose code is in the folder source.
func (v version) buildBridge(t *testing.T, source string) {
	t.Helper()
	program, err := filepath.Abs("testdata/bridge/main.go")
	must(t, err)
	must(t, process.Build(filepath.Join(source, "hearsaymemberlist"), v.program("bridge"), program))
}

// bridgeUpgrade returns a test that upgrades three members on hearsaymemberlist one after the other, and then goes back.
// Each process must get the Meta, broadcasts, state, pings and leave of each other one.
func bridgeUpgrade(mode string) clusterTest {
	return func(c *cluster, released, today version) {
		members := make(map[string]*bridgeMember)
		for round, v := range []version{released, today, released} {
			for _, id := range nodeIDs[:3] {
				if old := members[id]; old != nil {
					delete(members, id)
					old.terminate()
					old.checkExit()
					for _, other := range members {
						other.await("left", old)
					}
				}
				m := startBridge(c.t, v, id, fmt.Sprint(id, " in round ", round), mode, members)
				for _, other := range members {
					for _, way := range []string{"meta", "broadcast", "state", "ping"} {
						m.await(way, other)
						other.await(way, m)
					}
				}
				members[id] = m
			}
		}
	}
}

// bridgeMember is a process of testdata/bridge.
type bridgeMember struct {
	*child
	text, address string
}

var joinedAt = regexp.MustCompile(`joined at (\S+)\n`)

func startBridge(t *testing.T, v version, id, text, mode string, seeds map[string]*bridgeMember) *bridgeMember {
	args := []string{id, text, mode}
	for _, seed := range seeds {
		args = append(args, seed.address)
	}
	p := v.start(t, id, "bridge", args...)
	testenv.Eventually(t, "the join of "+p.name, func() bool { return joinedAt.MatchString(p.Log()) })
	return &bridgeMember{child: p, text: text, address: joinedAt.FindStringSubmatch(p.Log())[1]}
}

// await waits until the text of another member has arrived in some way.
func (m *bridgeMember) await(way string, from *bridgeMember) {
	m.t.Helper()
	line := way + " " + from.text
	testenv.Eventually(m.t, fmt.Sprintf("%q at %v", line, m), func() bool { return strings.Contains(m.Log(), line) })
}
