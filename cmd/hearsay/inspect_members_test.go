package main

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// sampleView returns a view with members of several kinds. Some names contain
// characters that are unsafe for a terminal.
func sampleView(t *testing.T) *gossip.View {
	t.Helper()
	var view gossip.View
	if err := json.Unmarshal([]byte(`{
		"version": 12, "hash": "09abcdef01234567", "self": "observer", "observed_at": "2026-11-22T10:00:00Z",
		"members": [
			{"id": "\u001b[31mred", "generation": "1.00000004", "status": "joining", "zone": "eu 1"},
			{"id": "a", "generation": "3.00000001", "status": "up", "incarnation": 0, "health": "healthy", "zone": "eu-1",
			 "endpoints": [{"network": "udp", "address": "10.0.0.1:7946"}, {"network": "quic", "address": "[fd00::1]:7947"}]},
			{"id": "b", "generation": "1.00000001", "status": "suspect", "incarnation": 2, "accusers": ["a", "c"],
			 "endpoints": [{"network": "udp", "address": "10.0.0.2:7946"}]},
			{"id": "c", "generation": "1.00000002", "status": "leaving", "health": "degraded", "zone": "eu-2"}],
		"gone": [
			{"id": "d", "generation": "1.00000003", "status": "dead", "zone": "-",
			 "endpoints": [{"network": "udp", "address": "10.0.0.4:7946"}]},
			{"id": "e", "generation": "2.00000000", "status": "removed"}]}`), &view); err != nil {
		t.Fatal(err)
	}
	return &view
}

func sampleMembers(t *testing.T) []admin.Member {
	return selectMembers(sampleView(t), func(string) *gossip.Metadata { return nil }, admin.Filter{})
}

const sampleTable = `ID             STATUS            HEALTH    ZONE    ADDRESS                                GENERATION  INCARNATION
"\x1b[31mred"  joining           -         "eu 1"  -                                      1.00000004  0
a              up                healthy   eu-1    udp/10.0.0.1:7946 quic/[fd00::1]:7947  3.00000001  0
b              suspect (by a c)  -         -       udp/10.0.0.2:7946                      1.00000001  2
c              leaving           degraded  eu-2    -                                      1.00000002  0
d              dead              -         "-"     udp/10.0.0.4:7946                      1.00000003  0
e              removed           -         -       -                                      2.00000000  0
`

func TestPrintMembers(t *testing.T) {
	for _, test := range []struct {
		found observation
		last  string
	}{
		{observation{Converged: true}, "view 09abcdef01234567, the same on all members"},
		{observation{Agreement: gossip.Agreement{Members: 3, Ratio: 2.0 / 3}, timeout: 5 * time.Second},
			"view 09abcdef01234567; not confirmed by all members within 5s: 2 of 3 recently active members have the same view"},
		{observation{node: admin.Identity{Isolated: true}}, "view 09abcdef01234567; this node is isolated: no other member answers"},
		{observation{timeout: time.Second}, "view 09abcdef01234567; no member has confirmed it within 1s"},
	} {
		var out strings.Builder
		test.found.View, test.found.Members = sampleView(t), sampleMembers(t)
		if err := printMembers(&out, test.found); err != nil {
			t.Fatal(err)
		}
		if want := sampleTable + "\n4 live, 2 gone; " + test.last + "\n"; out.String() != want {
			t.Errorf("printed:\n%s\nwant:\n%s", &out, want)
		}
	}
}

func TestPrintRoundTrips(t *testing.T) {
	var out strings.Builder
	if err := printMembers(&out, observation{View: sampleView(t), Members: sampleMembers(t), RoundTrips: map[string]time.Duration{"a": 80123 * time.Microsecond}}); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`INCARNATION  RTT\n.* -\na .* 80\.1ms\nb .* -\n`).MatchString(out.String()) {
		t.Error(out.String())
	}
}

func TestQuarantinesAreExcludedFromAgreement(t *testing.T) {
	view := sampleView(t)
	view.Quarantines = []gossip.Quarantine{{}}
	found := observation{Converged: true, View: view}
	if got, want := found.convergence(), "; all members agree, apart from the quarantines of this node"; got != want {
		t.Errorf("with a quarantine, convergence is %q, want %q", got, want)
	}
}

func TestMembersOfCluster(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		nodes := cluster(t, plain, "a", "b", "c")
		if err := nodes[1].SetHealth(gossip.HealthDegraded); err != nil {
			t.Fatal(err)
		}
		if _, err := nodes[1].WaitConverged(t.Context()); err != nil {
			t.Fatal(err)
		}
		// The file contains no seeds, so the command joins through the node itself.
		file := configure(t, "transport: udp\nudp: {listen: '%v', insecure: true}\n", nodes[0].LocalAddr())
		code, out, errs := h.invoke(t, "members", "-config", file, "-timeout", "1m")
		for _, want := range []string{`a +up +- +eu +udp/127`, `b +up +degraded +eu +udp/127`, `c +up +- +eu +udp/127`,
			`\n3 live, 0 gone; view [0-9a-f]{16}, the same on all members\n$`} {
			if !regexp.MustCompile(want).MatchString(out) {
				t.Errorf("exit code %d, %s: no %s in\n%s", code, errs, want, out)
			}
		}
		code, out, errs = h.invoke(t, "members", "-config", file, "-json", "-timeout", "1m")
		var found observation
		if err := json.Unmarshal([]byte(out), &found); err != nil || code != exitDone {
			t.Fatalf("exit code %d, %s, %v", code, errs, err)
		}
		if !found.Converged || found.View.Len() != 3 || found.View.Hash != nodes[0].View().Hash {
			t.Errorf("%s", out)
		}
		for _, node := range nodes {
			if node.View().Len() != 3 {
				t.Errorf("the view of %s is\n%v", node.ID(), node.View())
			}
		}
	})
}

func TestMembersOfClusterOverQUIC(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		dir := t.TempDir()
		open := h.authorized(t, dir)
		nodes := cluster(t, open, "a", "b")
		open("ops") // creates the certificate
		file := configure(t, "transport: quic\nquic: {listen: '%v', cert_file: '%[2]s/{node_id}.pem', key_file: '%[2]s/{node_id}.key', ca_file: '%[2]s/ca.pem'}\n",
			nodes[0].LocalAddr(), dir)
		pair := []string{"-cert", filepath.Join(dir, "ops.pem"), "-key", filepath.Join(dir, "ops.key")}
		for _, args := range [][]string{{"-id", "ops"}, append(pair, "-id", "ops")} {
			code, out, errs := h.invoke(t, append([]string{"members", "-config", file, "-timeout", "1m"}, args...)...)
			if code != exitDone || !strings.Contains(out, "2 live, 0 gone") {
				t.Errorf("%v: exit code %d, %s\n%s", args, code, errs, out)
			}
		}
		code, _, errs := h.invoke(t, append([]string{"members", "-config", file, "-id", "other"}, pair...)...)
		if code != exitFailure || !strings.Contains(errs, `certificate is for node "ops"`) || !strings.Contains(errs, "hearsay cert node") {
			t.Errorf("with the certificate of another node: exit code %d, %s", code, errs)
		}
	})
}

func TestMembersWithSilentSeed(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		address := testnode.Socket(t).LocalAddr().String()
		file := configure(t, "transport: udp\nseeds: ['%s']\nudp: {listen: '127.0.0.1:0', insecure: true}\n", address)
		for _, name := range []string{"members", "watch"} {
			code, out, errs := h.invoke(t, name, "-config", file, "-timeout", "50ms")
			if code != exitFailure || out != "" || !strings.Contains(errs, "no answer within 50ms; contacted "+address) {
				t.Errorf("%s: exit code %d, %q, %q", name, code, out, errs)
			}
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(errors.New("interrupted"))
		var out, errs strings.Builder
		if code := run(ctx, h, []string{"members", "-config", file}, &out, &errs); code != exitFailure || !strings.Contains(errs.String(), "interrupted") {
			t.Errorf("exit code %d, %s", code, &errs)
		}
	})
}

func TestMembersShowsAndFiltersMetadata(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a", "-set", "roles=db")
		h.startAgent(t, "b", "-join", a.bound, "-set", "roles=web,db", "-set", "labels=shard=7,rack=1", "-set", "services=http=8080").await(t, "agent joined")
		file := configure(t, "transport: udp\nseeds: ['%s']\nudp: {listen: '127.0.0.1:0', insecure: true}\n", a.bound)
		for _, source := range [][]string{{"members", "-admin", a.address}, {"members", "-config", file}} {
			_, out, errs := h.invoke(t, append(source, "-wide", "-role", "db", "-label", "shard=7", "-available")...)
			if !regexp.MustCompile(`INCARNATION +VERSION +ROLES +SERVICES +LABELS\nb .* - +(web db|db web) +http=127.0.0.1:8080 +rack=1 shard=7\n\n2 live`).MatchString(out) {
				t.Errorf("%v: %s%s", source, out, errs)
			}
			var found observation
			code, out, errs := h.invoke(t, append(source, "-json", "-service", "http", "-status", "up")...)
			if err := json.Unmarshal([]byte(out), &found); err != nil || code != exitDone || found.View.Len() != 2 || len(found.Members) != 1 || found.Members[0].Labels["rack"] != "1" {
				t.Errorf("%v: exit code %d, %s%s", source, code, out, errs)
			}
		}
	})
}

func TestMembersWithADeadMember(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		nodes := cluster(t, plain, "b", "lost")
		a := h.startAgent(t, "a", "-join", nodes[0].LocalAddr().String(), "-set", "reap_after=5m")
		h.mustRun(t, "wait", "-admin", a.address, "-members", "3")
		_ = nodes[1].Close()
		h.awaitStatus(t, a.address, "lost", gossip.StatusDead)
		for _, remedy := range []string{"hearsay forget lost", "-no-check", "reap_after"} {
			h.requireFailure(t, exitNotConverged, remedy, "members", "-admin", a.address, "-available")
		}
		if out := h.mustRun(t, "members", "-admin", a.address, "-no-check"); !regexp.MustCompile(`lost +dead.*\n\n2 live, 1 gone; view \w+\n$`).MatchString(out) {
			t.Error(out)
		}
		file := configure(t, "transport: udp\nreap_after: 5m\nseeds: ['%s']\nudp: {listen: '127.0.0.1:0', insecure: true}\n", a.bound)
		sources := [][]string{{"members", "-admin", a.address}, {"members", "-config", file}}
		for _, source := range sources {
			var found observation
			out := h.mustRun(t, append(source, "-no-check", "-available", "-json")...)
			if err := json.Unmarshal([]byte(out), &found); err != nil || len(found.Members) != 2 {
				t.Errorf("%v: %v, %s", source, err, out)
			}
		}
		time.Sleep(6 * time.Minute)
		for _, source := range sources {
			if out := h.mustRun(t, source...); !strings.Contains(out, "2 live, 0 gone") {
				t.Errorf("%v: %s", source, out)
			}
		}
		h.mustRun(t, "forget", "-admin", a.address, "lost")
	})
}

func TestPlainListingDoesNotWaitForAgreement(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a, _, c, _ := h.startAgents(t)
		c.kill(t)
		began := time.Now() // agreement now takes until c is dead
		if out := h.mustRun(t, "members", "-admin", a.address, "-no-check"); !strings.Contains(out, "3 live") || time.Since(began) > time.Second {
			t.Errorf("after %v: %s", time.Since(began), out)
		}
		h.requireFailure(t, exitNotConverged, "-no-check", "members", "-admin", a.address)
	})
}
