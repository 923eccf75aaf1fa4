//go:build unix

package main

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestMessageHandlerOfTheManualDropsFiles(t *testing.T) {
	testenv.Long(t)
	script := topicsBlock(t, "#!/bin/sh")
	agent, publish := topicsCommands(t, "hearsay agent -on-message")
	t.Chdir(t.TempDir())
	if err := os.Mkdir("cache", 0o700); err != nil {
		t.Fatal(err)
	}
	putScript(t, "drop-cached", script)
	putScript(t, "cache/old", "x")
	awaitRemoval := func(name string) {
		t.Helper()
		testenv.Eventually(t, "the removal of "+name, func() bool { return textOf("cache/"+name) == "" })
	}
	a, h := spawn(t, "a", anyPort, agent[1:]...), thisHost()
	testenv.Eventually(t, "the run for the first notice", func() bool {
		client, err := h.newClient(a.address)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		metrics, _ := client.Metrics(t.Context())
		return strings.Contains(string(metrics), `library="on_message",name="runs"} 1`)
	})
	awaitRemoval("old")

	putScript(t, "cache/logo.png", "x")
	putScript(t, "cache/other", "x")
	h.mustRun(t, append(publish, "-admin", a.address, "-timeout", hung)...)
	if awaitRemoval("logo.png"); textOf("cache/other") == "" {
		t.Error("the message has removed another file")
	}

	a.kill(t)
	spawn(t, "a", anyPort, agent[1:]...)
	awaitRemoval("other")
}

func TestMessageHandlerOfTheManualIsReloaded(t *testing.T) {
	testenv.Long(t)
	const node = "udp: {listen: '127.0.0.1:0', insecure: true}\n"
	section, h := topicsBlock(t, "agent:\n  on_message"), thisHost()
	t.Chdir(t.TempDir())
	putScript(t, "deploy", "#!/bin/sh\n{ echo $HEARSAY_RUN_EVENT $HEARSAY_RUN_TOPIC $HEARSAY_RUN_SENDER; cat; } >> runs\nexit 1\n")
	putScript(t, "deploy-latest", "#!/bin/sh\necho latest >> runs\n")
	putScript(t, "node.yaml", node)
	r, _ := spawnCommand(t, "agent", "-config", "node.yaml", "-log", "json", "-admin", anyPort, "-id", "a")
	a := awaitAgent(t, r)
	awaitRuns := func(want string) {
		t.Helper()
		testenv.Eventually(t, want, func() bool { return textOf("runs") == want })
	}

	putScript(t, "node.yaml", node+section)
	requireAll(t, h.mustRun(t, "reload", "-admin", a.address, "-timeout", hung), "changed: agent.on_message")
	awaitRuns("latest\n")
	h.mustRun(t, "publish", "deploy", "\xff\x00", "-admin", a.address, "-timeout", hung)
	awaitRuns("latest\nmessage deploy a\n\xff\x00latest\n")
	testenv.Eventually(t, "the finding", func() bool {
		return strings.Contains(h.mustRun(t, "status", "-json", "-admin", a.address, "-timeout", hung), `"message_handler"`)
	})
	a.signal(syscall.SIGTERM)
	a.requireEnd(t, exitDone)
}
