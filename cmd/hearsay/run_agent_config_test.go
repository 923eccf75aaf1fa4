package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeConfiguration(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCheckWarnsAboutDiscardedConfiguration(t *testing.T) {
	t.Chdir(t.TempDir())
	writeConfiguration(t, "a.yaml", "cluster: prod\nseeds: [localhost:1]\nagent.checks: [web=ttl:1s]")
	writeConfiguration(t, "b.yaml", "zone: z")
	for _, test := range []struct {
		flags, want string
		code        int
	}{
		{"-config a.yaml -config b.yaml", `would replace "a.yaml"`, 2},
		{"-config a.yaml -config=", `would replace "a.yaml"`, 2},
		{"-strict -config a.yaml -config a.yaml", `cluster "prod" is valid`, 0},
		{"-strict -config .", "b.yaml:1", 0},
		{"-strict -config . -health-check db=ttl:1s", "-health-check: replaces the list, and discards web", 78},
		{"-strict -config . -set agent.checks+=db=ttl:1s", "a.yaml:3 + flag", 0},
		{"-strict -config . -join localhost:2", "seeds+=localhost:2", 78},
		{"-strict -id n2", "of an earlier flag", 78},
		{"-strict -set roles=a -set roles=b", "replaces the list", 78},
		{"-strict -config . -set seeds=[] -join localhost:2", `["localhost:2"]`, 0},
		{"-config . -data-dir .", "would then read it as configuration", 78},
	} {
		code, out, errs := thisHost().invoke(t, strings.Fields("agent -check -id n1 -admin tcp://127.0.0.1:0 "+test.flags)...)
		if code != test.code || !strings.Contains(out+errs, test.want) {
			t.Errorf("%+v: exit code %d:\n%s%s", test, code, out, errs)
		}
	}

	t.Setenv(adminVariable, "tcp://127.0.0.1:1")
	t.Setenv("HEARSAY_AGENT_ADMIN", anyPort)
	_, _, errs := thisHost().invoke(t, "agent", "-check", "-id", "a")
	requireAll(t, errs, "HEARSAY_AGENT_ADMIN: agent.admin: has no effect")
}

func TestAgentReloadsDirectory(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		dir := t.TempDir()
		writeConfiguration(t, filepath.Join(dir, "node.yaml"), "node_id: a\nudp.listen: 127.0.0.1:0\nlabels: {x: 1}")
		a := awaitAgent(t, h.begin(t, "agent", "-config", dir, "-log", "json", "-admin", anyPort))
		t.Setenv(adminVariable, a.address)

		added := filepath.Join(dir, "web.yaml")
		writeConfiguration(t, added, "labels: {y: 2}\nagent.checks: [web=ttl:1h]")
		requireAll(t, h.mustRun(t, "reload"), "changed: labels agent.checks")
		writeConfiguration(t, added, "")
		h.requireFailure(t, exitFailure, "web.yaml is empty", "reload")
		requireAll(t, h.mustRun(t, "state", "get"), "x=1", "y=2")

		if err := os.Rename(added, added+".disabled"); err != nil {
			t.Fatal(err)
		}
		requireAll(t, h.mustRun(t, "reload"), "changed: labels agent.checks")
	})
}

func TestEachProgramOfMergedListKeepsItsDirectory(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(t.TempDir())
	for _, name := range []string{filepath.Join(dir, "a.bat"), "b.bat"} {
		if err := os.WriteFile(name, []byte("#!/bin/sh\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for key, form := range map[string]string{"checks": "N=./N.bat", "handlers": "N=./N.bat", "on_message": "N=./N.bat", "on_event": "./N.bat"} {
		writeConfiguration(t, filepath.Join(dir, "a.yaml"), "agent."+key+": "+strings.ReplaceAll(form, "N", "a"))
		thisHost().mustRun(t, "agent", "-check", "-log-level", "warn", "-id", "a", "-admin", anyPort, "-config", dir, "-set", "agent."+key+"+="+strings.ReplaceAll(form, "N", "b"))
	}
}
