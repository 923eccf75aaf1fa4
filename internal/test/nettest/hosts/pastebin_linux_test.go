package hosts

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const pastebinPage = "examples/pastebin/README.md"

// pastebinSteps has what that page prints. Each command is one line for a shell.
type pastebinSteps struct {
	// setup are the blocks from the empty directory to the generated code.
	setup []manual.Block
	// startAlone starts the cluster of one, and write and read use it.
	startAlone, write, read string
	// credentials, startThree and useThree are the commands for the cluster of three.
	credentials, startThree, useThree []string
	clusterFile                       string
}

func readPastebinSteps(t *testing.T) pastebinSteps {
	t.Helper()
	page := manual.ReadPage(t, pastebinPage)
	var commands [][]string
	for _, block := range page.BlocksIn("sh") {
		commands = append(commands, strings.Split(strings.TrimSpace(block.Code), "\n"))
	}
	// The first block creates the module.
	if len(commands) != 6 || len(commands[1]) != 2 || len(commands[2]) != 2 || len(commands[4]) != 3 {
		t.Fatalf("%s has other commands: adapt this function to %q", pastebinPage, commands)
	}
	generate := manual.Block{Language: "sh", Code: commands[1][0] + "\n"}
	return pastebinSteps{
		setup:       slices.Concat(page.BlocksIn("sh")[:1], page.BlocksIn("proto"), page.BlocksIn("go"), []manual.Block{generate}),
		startAlone:  commands[1][1],
		write:       commands[2][0],
		read:        commands[2][1],
		credentials: commands[3],
		startThree:  commands[4],
		useThree:    commands[5],
		clusterFile: page.BlocksIn("yaml")[0].Code,
	}
}

func TestPastebinMatchesItsPage(t *testing.T) {
	wantFilesOfPage(t, pastebinPage, "examples/pastebin")
	readPastebinSteps(t)
}

// The test follows the page from an empty directory. The text that the cluster of one has stored outlasts its growth to three, and
// then kills, a partition and a restart of all over each transport. At the end, one member is left, which refuses a write.
func TestPastebin(t *testing.T) {
	testenv.Long(t)
	needCommand(t, "curl", "curl")
	h := newLab(t, 1, lan4).hosts[0]
	page := readPastebinSteps(t)
	module, _ := buildTutorial(t, page.setup, "../pastebin", "examples/pastebin")
	t.Parallel() // only now, because the compiler would starve the agents of other tests

	start := func(command string) *agent {
		return h.start("sh", "-ec", "exec "+replaceOnce(t, command, "go run .", `"$0"`), module+"/pastebin")
	}
	// at directs a command to the member with this HTTP port.
	at := func(port, command string) string { return replaceOnce(t, command, ":8080", ":"+port) }
	// The members wait with their answer during a failover, and a busy machine can make that last longer than they wait.
	awaitText := func(port, text string) {
		t.Helper()
		testenv.Eventually(t, text+" at port "+port, func() bool { return h.runPrinted(at(port, page.read)) == text+"\n" })
	}
	store := func(port, text string) {
		t.Helper()
		write := replaceOnce(t, at(port, page.write), "hello", text)
		testenv.Eventually(t, "a write at port "+port, func() bool { return h.runPrinted(write) == "" })
	}

	alone := start(page.startAlone)
	awaitLine("member ready", alone)
	h.wantPrinted([]string{page.read + " --write-out '%{http_code}'"}, "404")
	h.wantPrinted([]string{page.write, page.read}, "hello")
	h.wantPrinted([]string{"head -c 300000 /dev/zero | tr '\\0' x | " + replaceOnce(t, page.write, "hello", "@-"), page.read}, "too large", "hello")
	endAll(syscall.SIGINT, alone)
	alone = start(page.startAlone)
	awaitLine("member ready", alone)
	h.wantPrinted([]string{page.read}, "hello")
	endAll(syscall.SIGINT, alone)

	h.runPrinted(page.credentials...)
	// The firewall tells the outgoing connections of n3 by their group.
	page.startThree[2] = "setpriv --regid=1003 --clear-groups " + page.startThree[2]
	for _, transport := range []string{"udp", "quic", "tcp"} {
		h.write("cluster.yaml", replaceOnce(t, page.clusterFile, "transport: udp", "transport: "+transport), 0o644)
		n1, n2, n3 := start(page.startThree[0]), start(page.startThree[1]), start(page.startThree[2])
		awaitLine("member ready", n1, n2, n3)
		h.wantPrinted(page.useThree, "hello", "n1", "n2", "n3")

		n1.kill()
		awaitText("8081", "hello")
		h.wantPrinted([]string{"! hearsay members 2>&1"}, "no agent is running at the usual address", "try -admin")
		store("8082", "killed")
		n1 = start(page.startThree[0])
		awaitLine("member ready", n1)
		awaitText("8080", "killed")

		for _, protocol := range []string{"udp", "tcp"} {
			h.iptables("-A INPUT -p "+protocol+" --dport 7948 -j DROP", "-A INPUT -p "+protocol+" --sport 7948 -j DROP")
		}
		h.iptables("-A OUTPUT -p tcp --dport 7946:7947 -m owner --gid-owner 1003 -j DROP")
		store("8080", "hello")
		h.iptables("-F")
		awaitText("8082", "hello")

		n2.kill()
		awaitText("8082", "hello")
		n2 = start(page.startThree[1])
		awaitLine("member ready", n2)
		endAll(syscall.SIGINT, n1, n2, n3)
	}

	n1, n2, n3 := start(page.startThree[0]), start(page.startThree[1]), start(page.startThree[2])
	awaitLine("member ready", n1, n2, n3)
	endAll(syscall.SIGKILL, n2, n3)
	// A write that begins before n1 has lost its leases has an unknown outcome.
	testenv.Eventually(t, "the refusal of a write", func() bool {
		status := h.runPrinted(page.write + " --output /dev/null --write-out '%{http_code}'")
		if status != "503" && status != "504" {
			t.Fatalf("with one member of three, a write gets %q", status)
		}
		return status == "503"
	})
}
