package machines

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestAgentsOfThreeProcessorsAgree(t *testing.T) {
	testenv.Long(t)
	machines := []machine{build(t, "amd64", ""), build(t, "386", ""), build(t, "arm64", "qemu-aarch64")}
	for _, network := range []string{"udp", "quic", "tcp"} {
		t.Run(network, func(t *testing.T) {
			c := startCluster(t, network, machines)
			t.Run("members", c.checkMembers)
			t.Run("kv", c.checkKV)
			t.Run("dns", c.checkDNS)
			t.Run("calls", c.checkCalls)
			t.Run("owners", c.checkOwners)
			t.Run("lock", c.checkLock)
		})
	}
}

func (c cluster) checkMembers(t *testing.T) {
	for _, a := range c {
		a.operate(t, "wait", "-members", fmt.Sprint(len(c)))
		_, err := a.client.WaitConverged(testenv.Context(t)) // it compares the digests of the tables
		must(t, err)
		members := a.operate(t, "members")
		for _, other := range c {
			if !strings.Contains(members, other.id) {
				t.Errorf("%s does not list %s:\n%s", a.id, other.id, members)
			}
		}
	}
}

func (c cluster) checkKV(t *testing.T) {
	const amount = 1 << 40
	want := map[string]string{"sum": fmt.Sprint(len(c) * amount)}
	for _, a := range c {
		want[a.id] = strings.Repeat(a.id, 500)
		a.operate(t, "kv", "set", a.id, want[a.id], "-for", "1000h", "-wait", "all")
		a.operate(t, "kv", "add", "sum", fmt.Sprint(amount), "-wait", "all")
	}
	for _, a := range c {
		for key, value := range want {
			if got := a.operate(t, "kv", "get", key); got != value {
				t.Errorf("%s has %.40q for %s, want %.40q", a.id, got, key, value)
			}
		}
	}
}

func (c cluster) checkDNS(t *testing.T) {
	for _, a := range c {
		for _, network := range []string{"udp", "tcp"} {
			resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, a.dns)
			}}
			testenv.Eventually(t, "all members in the DNS of "+a.id+" over "+network, func() bool {
				_, records, _ := resolver.LookupSRV(t.Context(), "http", "tcp", "hearsay.internal.") // an error has no records
				var ports []uint16
				for _, record := range records {
					ports = append(ports, record.Port)
				}
				slices.Sort(ports)
				return slices.Equal(ports, []uint16{servicePort, servicePort + 1, servicePort + 2})
			})
		}
	}
}

func (c cluster) checkCalls(t *testing.T) {
	for _, a := range c {
		for _, request := range []string{a.id, strings.Repeat(a.id, 20_000)} {
			answers, err := a.client.Call(testenv.Context(t), "echo", []byte(request), admin.Receivers{})
			if err != nil || len(answers) != len(c) {
				t.Fatalf("%s has %d answers: %v", a.id, len(answers), err)
			}
			for _, answer := range answers {
				if string(answer.Response) != request {
					t.Errorf("%s has returned %d of %d bytes to %s: %s", answer.Member, len(answer.Response), len(request), a.id, answer.Error)
				}
			}
		}
	}
}

// checkOwners compares a key of each shard. Owners may differ only between epochs.
func (c cluster) checkOwners(t *testing.T) {
	ctx := testenv.Context(t)
	isCompared := map[int]bool{}
	for i := 0; len(isCompared) < shards; i++ {
		key := fmt.Append(nil, "key-", i)
		want, err := c[0].client.Owners(ctx, "jobs", key)
		must(t, err)
		if isCompared[want.Shard] || len(want.Owners) < len(c) {
			continue
		}
		isCompared[want.Shard] = true
		for _, a := range c[1:] {
			got, err := a.client.Owners(ctx, "jobs", key)
			must(t, err)
			if got.Epoch != want.Epoch {
				delete(isCompared, want.Shard)
			} else if describe(got) != describe(want) {
				t.Fatalf("%s: %s has %s, but %s has %s", key, a.id, describe(got), c[0].id, describe(want))
			}
		}
	}
}

func describe(o admin.Ownership) string {
	text := fmt.Sprint("shard ", o.Shard, " on")
	for _, owner := range o.Owners {
		text += " " + owner.ID
	}
	return text
}

func (c cluster) checkLock(t *testing.T) {
	var last uint64
	for _, a := range slices.Concat(c, c[:1]) {
		operator := *a
		if a.emulator != "" { // qemu-user 7.2 has no subreapers, without which the command refuses to run a program
			operator.machine = c[0].machine
		}
		token, err := strconv.ParseUint(operator.run(t, "lock", "job", "--", "printenv", "HEARSAY_TOKEN"), 10, 64)
		if err != nil || token <= last {
			t.Fatalf("%s has the token %d after %d: %v", a.id, token, last, err)
		}
		last = token
	}
}
