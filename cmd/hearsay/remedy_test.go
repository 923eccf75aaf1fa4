package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// remedies has a test for each place at which the main module prints a command that changes something, by file and
// command. The test causes the fault, pastes the command from the output, and checks that the fault is gone.
var remedies = map[string][]func(*ward){
	"clusterstate/file_aside.go kv":         {pastedBy("cmd/hearsay/data_kv_history_test.go", "TestFileOfStagingNeedsTheWordOfAnOperator")},
	"clusterstate/schema_audit.go field":    {pastedBy("cmd/hearsay/data_field_test.go", "TestFieldsOfMembersThatDiffer")},
	"join.go join":                          {lastNode(func(w *ward) string { return w.logs[2].String() })},
	"internal/node/diagnosis/seeds.go join": {lastNode(func(w *ward) string { return w.want("not_joined[n2]", "", 2) })},
	"internal/node/nodecore/join.go join":   {restartedAlone(func(w *ward) string { return w.logs[2].String() })},
	"internal/node/diagnosis/node.go join":  {restartedAlone(func(w *ward) string { return w.want("alone[n2] view_not_current[n2]", "", 2) })},
	"internal/node/diagnosis/freshness.go join": {func(w *ward) {
		w.startUDP(5)
		for i := 3; i <= 5; i++ {
			_ = w.nodes[i].Close()
		}
		w.pass(time.Minute)
		_, text := w.doctor(1)
		w.host.mustRun(w.T, append(w.commandIn(text, "join"), "-admin", w.admins[1])...)
		if got := w.nodes[1].View().Freshness; got != gossip.FreshnessCurrent {
			w.Errorf("the view is %v after the remedy in %s", got, text)
		}
	}},
	"cmd/hearsay/quorum.go quorum":              {pastedBy("cmd/hearsay/quorum_free_test.go", "TestStrandedLockIsFreedAsItsFindingSays")},
	"internal/node/diagnosis/finding.go quorum": {pastedBy("cmd/hearsay/quorum_free_test.go", "TestStrandedLockIsFreedAsItsFindingSays")},
	"internal/codegen/compare_fields.go field":  {pastedBy("cmd/hearsay/data_field_test.go", "TestFieldClearSparesWhatMayBeInUse")},
	"internal/node/diagnosis/node.go forget": {
		func(w *ward) { // a silent host
			w.startUDP(3)
			_ = w.nodes[3].Close()
			w.pass(30 * time.Second)
			w.cures(w.want("dead[n3]", "no member gets an answer", 1), "forget")
		},
		func(w *ward) { // a host that answers, here with another process
			w.startUDP(3)
			_ = w.nodes[3].Close()
			w.start(4, w.udp(3))
			w.pass(30 * time.Second)
			w.want("shared_address[n3]", "", 1)
			w.must(w.nodes[4].Leave(w.Context()))
			w.pass(5 * time.Second)
			w.cures(w.want("dead[n3]", "the process is not running", 1), "forget")
		},
		func(w *ward) { // a replacement at the same address
			w.startUDP(3)
			_ = w.nodes[3].Close()
			w.start(4, w.udp(3))
			w.pass(30 * time.Second)
			w.cures(w.want("shared_address[n3]", "", 1), "forget")
		},
	},
	"internal/node/diagnosis/transports.go forget": {func(w *ward) {
		w.restartOn(1, "tcp", "udp")
		w.restartOn(2, "tcp", "udp")
		w.restartOn(3, "udp")
		w.restartOn(1, "tcp")
		w.restartOn(2, "tcp")
		w.cures(w.want("dead[n3]", "shares no transport", 1), "forget")
	}},
	"internal/node/diagnosis/revocations.go forget": {pastedBy("cmd/hearsay/encryption_cert_revoke_test.go", "TestHostIsShutOutAsTheManualSays")},
	"internal/node/diagnosis/node.go release": {func(w *ward) {
		w.startUDP(3)
		for _, target := range []gossip.QuarantineTarget{{ID: "it's"}, {Address: addressOf(9)}, {Prefix: netip.MustParsePrefix("fd00::/8")}} {
			w.must(w.nodes[1].Quarantine(target, time.Hour))
			w.cures(w.want("quarantine[n1]", "", 1), "release")
		}
	}},
	"placement/sharded/report.go replicas":        {pastedBy("cmd/hearsay/data_replicas_test.go", "TestLossIsAcceptedAndMendedAsTheFindingsSay")},
	"placement/sharded/store_binding.go replicas": {pastedBy("placement/sharded/store_binding_test.go", "TestForeignStoreIsNeverOverwrittenByANewService")},
	"placement/sharded/store_abandoned.go replicas": { // export and discard
		pastedBy("cmd/hearsay/data_replicas_test.go", "TestLossIsAcceptedAndMendedAsTheFindingsSay"),
		pastedBy("cmd/hearsay/data_replicas_test.go", "TestLossIsAcceptedAndMendedAsTheFindingsSay"),
	},
	"internal/agent/part_reload.go reload":          {pastedBy("cmd/hearsay/run_agent_service_test.go", "TestAgentReloadsAndKeepsChanges")},
	"internal/agent/publishing/foreign.go reload":   {pastedBy("cmd/hearsay/run_agent_files_test.go", "TestAgentStartsFromAClonedDataDir")},
	"internal/agent/publishing/publisher.go reload": {pastedBy("cmd/hearsay/run_agent_service_test.go", "TestAgentReloadsAndKeepsChanges")},
	"internal/agent/publishing/health.go health":    {pastedBy("cmd/hearsay/run_agent_health_test.go", "TestRestartKeepsRenewalsAndReportsDrains")},
	"internal/agent/checks/report.go renew":         {pastedBy("cmd/hearsay/run_agent_health_test.go", "TestRestartKeepsRenewalsAndReportsDrains")},
	"internal/node/diagnosis/services.go health":    {pastedBy("cmd/hearsay/run_agent_health_test.go", "TestRestartKeepsRenewalsAndReportsDrains")},
	"internal/agent/publishing/publisher.go health": {pastedBy("cmd/hearsay/run_agent_service_test.go", "TestAgentReloadsAndKeepsChanges")},
	"internal/agent/daemon/part_web.go ui":          {pastedBy("cmd/hearsay/inspect_ui_test.go", "TestEveryPathOfEveryPageNeedsItsSecret")},
	"internal/operate/livepage/link.go ui":          {pastedBy("cmd/hearsay/inspect_ui_test.go", "TestEveryPathOfEveryPageNeedsItsSecret")},
	"quorum/findings.go map": { // export and import
		pastedBy("app/run_test.go", "TestRemedyForTwoClustersOfOneKeepsTheDataOfBoth"),
		pastedBy("app/run_test.go", "TestRemedyForTwoClustersOfOneKeepsTheDataOfBoth"),
	},
	"quorum/findings.go quorum": {
		pastedBy("cmd/hearsay/quorum_test.go", "TestQuorumIsRecoveredAsItsFindingSays"),
		pastedBy("cmd/hearsay/quorum_test.go", "TestStoredGroupIsGivenUpAsItsFindingSays"),
	},
	"quorum/findings.go forget": {func(w *ward) {
		w.startUDP(3)
		w.must(w.nodes[3].SetHealth(gossip.HealthHealthy))
		w.pass(5 * time.Second)
		_ = w.nodes[3].Close()
		w.pass(30 * time.Second)
		_, err := quorum.Start(w.start(4, w.udp(4)), quorum.Config{Expect: 1})
		w.must(err)
		w.pass(30 * time.Second)
		_, text := w.doctor(4)
		_, text, _ = strings.Cut(text, "their state has not arrived")
		w.paste(text, "forget", 4)
		w.host.awaitQuorum(w.T, w.admins[4])
	}},
	"placement/guard.go forget": {func(w *ward) {
		w.startUDP(3)
		old, err := gossip.Attach(w.nodes[3], hearsayv1.NewPlacementStateReplica())
		w.must(err)
		w.must(old.SetPlacementsEntry("", &hearsayv1.PlacementSettings{Rule: 1, Shards: 1, Copies: 1, Claims: []byte{1}})) // as 0.6 does
		w.pass(5 * time.Second)
		shards, err := placement.Start(w.nodes[1], placement.Config{Shards: 1, Quorum: w.startSoleVoter()})
		w.must(err)
		_ = w.nodes[3].Close()
		w.pass(30 * time.Second)
		_, text := w.doctor(1)
		_, text, _ = strings.Cut(text, "with the gossip lease")
		w.paste(text, "forget", 1)
		if w.pass(15 * time.Second); !shards.HoldsShard(0) {
			w.Error("the shard has no holder")
		}
	}},
	"cmd/hearsay/client.go agent": {func(w *ward) {
		const address = "tcp://127.0.0.1:7000"
		_, _, errs := w.host.invoke(w.T, "status", "-admin", address)
		awaitAgent(w.T, w.host.begin(w.T, append(w.commandIn(errs, "agent"), "-log", "json")...))
		w.host.mustRun(w.T, "status", "-admin", address)
	}},
	"cmd/hearsay/encryption_keygen.go agent": {func(w *ward) {
		out := w.host.mustRun(w.T, "keygen", "-file", filepath.Join(w.TempDir(), "keys"))
		w.host.mustRun(w.T, append(w.commandIn(out, "agent"), "-check")...)
	}},
	"cmd/hearsay/internal/simcmd/command.go sim": {func(w *ward) {
		_, _, errs := w.host.invoke(w.T, "sim")
		requireAll(w.T, w.host.mustRun(w.T, w.commandIn(errs, "sim -list")...), "crash")
	}},
	"cmd/hearsay/internal/simcmd/report.go sim": {func(w *ward) {
		w.Chdir(w.TempDir())
		_, _, errs := w.host.invoke(w.T, "sim", "-detector", "swim", "-scenario", "swarm")
		args := w.commandIn(errs, "sim -detector")
		w.host.invoke(w.T, args...)
		_, err := os.Stat(args[len(args)-1])
		w.must(err)
	}},
	"keygen": {func(w *ward) {
		check := []string{"agent", "-check", "-key", filepath.Join(w.TempDir(), "keys")}
		_, _, errs := w.host.invoke(w.T, check...)
		w.host.mustRun(w.T, w.commandIn(errs, "keygen")...)
		w.host.mustRun(w.T, check...)
	}},
	"cert": {func(w *ward) {
		issue := []string{"cert", "node", "-cluster", "a b", "-id", "n1", "-dir", w.TempDir()}
		_, _, errs := w.host.invoke(w.T, issue...)
		w.host.mustRun(w.T, w.commandIn(errs, "cert ca")...)
		w.host.mustRun(w.T, issue...)
	}},
}

// fileCommands are named in many texts about files, mostly without arguments. remedies has them by command alone.
var fileCommands = []string{"keygen", "cert"}

// readingCommands change nothing. They help if they run.
var readingCommands = []string{"doctor", "status", "checks", "members", "keys", "version", "watch"}

// lastNode is a node whose seed is gone. It listens on all addresses, as agents do.
func lastNode(printed func(*ward) string) func(*ward) {
	return func(w *ward) {
		open := w.udp(2)
		_ = open.Conn.Close()
		open.Conn = w.socket(netip.MustParseAddrPort("[::]:7946"))
		node := w.start(2, open, func(c *gossip.Config) { c.Advertise, c.Seeds = addressOf(2), []string{"127.0.0.1:1"} })
		w.pass(61 * time.Second)
		if w.paste(printed(w), "join", 2); !node.Joined() {
			w.Error("the node has not joined")
		}
	}
}

// restartedAlone is a node without seeds that has restarted while its link was down.
func restartedAlone(printed func(*ward) string) func(*ward) {
	return func(w *ward) {
		file := filepath.Join(w.TempDir(), "state")
		w.startUDP(1)
		w.start(2, w.udp(2), func(c *gossip.Config) { c.StateFile = file })
		w.pass(20 * time.Second)
		_ = w.nodes[2].Close()
		w.lose(between(1, 2))
		w.start(2, w.udp(2), func(c *gossip.Config) { c.StateFile, c.Seeds = file, nil })
		w.pass(time.Minute)
		text := printed(w)
		w.lose(nil)
		if w.paste(text, "join", 2); w.nodes[2].View().Len() != 2 {
			w.Error("the node is still alone")
		}
	}
}

// startSoleVoter gives n1 a working quorum.
func (w *ward) startSoleVoter() *quorum.Group {
	group, err := quorum.Start(w.nodes[1], quorum.Config{Expect: 1})
	w.must(err)
	w.host.awaitQuorum(w.T, w.admins[1])
	return group
}

// pastedBy stands for a test that needs more than a ward has.
func pastedBy(file, test string) func(*ward) {
	return func(w *ward) {
		source, err := os.ReadFile(filepath.Join("../..", file))
		w.must(err)
		requireAll(w.T, string(source), "func "+test+"(")
	}
}

// wordForm matches a word of a command. A double quote that does not begin a word ends the command, like a semicolon.
const wordForm = `(?:"[^"\n]*"|(?:'[^']*'|\\'|[^\s;"'\\])+)`

// commandIn returns the arguments of the first such command in a text, as a shell reads them.
func (w *ward) commandIn(text, command string) (args []string) {
	w.Helper()
	line := regexp.MustCompile(`hearsay (` + command + `(?: ` + wordForm + `)*)`).FindStringSubmatch(text)
	if line == nil {
		w.Fatalf("no hearsay %s in %s", command, text)
	}
	for _, word := range regexp.MustCompile(wordForm).FindAllString(line[1], -1) {
		args = append(args, strings.NewReplacer(`\'`, `'`, `'`, ``, `"`, ``).Replace(word))
	}
	return args
}

// paste runs a command of a text on a host.
func (w *ward) paste(text, command string, host int) {
	w.Helper()
	w.Setenv(adminVariable, w.admins[host])
	w.host.mustRun(w.T, w.commandIn(text, command)...)
}

// cures pastes a command on n1, after which doctor must find nothing.
func (w *ward) cures(text, command string) {
	w.Helper()
	w.paste(text, command, 1)
	w.want("", "", 1)
}

func TestRemediesHelp(t *testing.T) {
	testenv.Slow(t)
	for place, tests := range remedies {
		for _, test := range tests {
			inWard(t, strings.ReplaceAll(place, "/", " "), test)
		}
	}
}

func TestEveryPrintedCommandIsPasted(t *testing.T) {
	counts := make(map[string]int)
	inWard(t, "commands that read", func(w *ward) {
		w.startUDP(2)
		w.startSoleVoter()
		w.Setenv(adminVariable, w.admins[1])
		for _, c := range printedCommands(w.T) {
			switch name := c.args[0]; {
			case name == "watch": // it does not end
			case slices.Equal(c.args, []string{"field", "list"}): // it needs a store, and TestFieldCommands runs it
			case slices.Contains(readingCommands, name), slices.Equal(c.args, []string{"quorum", "status"}):
				w.host.mustRun(w.T, c.args...)
			case slices.Contains(fileCommands, name):
				counts[name] = 1
			case !slices.Contains(mentions, c.file+" "+name):
				counts[c.file+" "+name]++
			}
		}
	})
	for place, count := range counts {
		if len(remedies[place]) != count {
			t.Errorf("%s: printed at %d places, but remedies has %d tests: add one that pastes it", place, count, len(remedies[place]))
		}
	}
	for place := range remedies {
		if counts[place] == 0 {
			t.Errorf("%s is not printed any more", place)
		}
	}
}

// mentions name a command without being a line to paste. The files of cluster state and of Map.Export begin with the words of one.
var mentions = []string{"clusterstate/internal/backup/json.go kv", "internal/node/typedstate/clear.go field", "internal/operate/livepage/state.go ui", "cmd/hearsay/data_state.go health", "cmd/hearsay/commandline.go help", "internal/system/logfile/format.go kv", "cmd/hearsay/quorum_lock.go lock", "internal/agent/supervisor/main_unix.go lock",
	"placement/sharded/internal/mapfile/mapfile.go map", "internal/operate/typedmaps/file.go map"}

type printedCommand struct {
	file string
	args []string
}

// builders are the functions of package diagnosis that return a command.
var builders = map[string]string{"forget": "forget", "forgetOne": "forget", "JoinCommand": "join"}

// printedCommands returns the commands in the texts of the main module, except in help texts.
func printedCommands(t *testing.T) (found []printedCommand) {
	var names []string
	for _, c := range rootCommand(host{}).Commands() {
		names = append(names, c.Name())
	}
	// Only -status has a value in a command that reads.
	form := regexp.MustCompile(`hearsay (` + strings.Join(names, "|") + `)\b((?: -status \w+| status\b| list\b| -all| -h\b)*)`)
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		name := filepath.ToSlash(strings.TrimPrefix(path, filepath.FromSlash("../../")))
		if err != nil || path == "../.." {
			return err
		}
		if _, err := os.Stat(filepath.Join(path, "go.mod")); entry.IsDir() &&
			(err == nil || slices.Contains([]string{".git", "examples", "internal/test", "internal/tools", "internal/sim", "internal/config", "internal/agent/settings"}, name)) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.FuncDecl:
				return builders[n.Name.Name] == ""
			case *ast.KeyValueExpr:
				return !slices.Contains([]string{"Long", "Short", "Example"}, lastName(n.Key))
			case *ast.ValueSpec:
				return !strings.HasSuffix(n.Names[0].Name, "Help")
			case *ast.CallExpr:
				if command := builders[lastName(n.Fun)]; command != "" && (file.Name.Name == "diagnosis" || command == "join") {
					found = append(found, printedCommand{name, []string{command}})
				}
			case *ast.BasicLit:
				text, _ := strconv.Unquote(n.Value)
				for _, match := range form.FindAllStringSubmatch(text, -1) {
					found = append(found, printedCommand{name, strings.Fields(match[1] + match[2])})
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
