package publishing

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return strings.ReplaceAll(string(text), "\r\n", "\n")
}

func configured(t *testing.T) *hearsay.Config {
	return &hearsay.Config{
		NodeID: "a", Cluster: "test", Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true}, StateBudget: 4096,
		Services: map[string]string{"http": "80"}, Labels: map[string]string{"shard": "1", "old": "1"}, Roles: []string{"web"}, AppVersion: "1.0",
	}
}

func start(t *testing.T, path string, cfg *hearsay.Config) (*Publisher, *strings.Builder) {
	t.Helper()
	log := new(strings.Builder)
	p, err := Open(path, cfg, slog.New(slog.NewTextHandler(log, nil)))
	must(t, err)
	node, err := hearsay.Start(t.Context(), *cfg)
	must(t, err)
	t.Cleanup(func() { _ = node.Close() })
	must(t, p.Start(node))
	t.Cleanup(p.Close)
	return p, log
}

// requireShown checks what the node shows of itself.
func requireShown(t *testing.T, p *Publisher, want string) {
	t.Helper()
	time.Sleep(time.Second)
	m, _ := p.node.View().Get("a")
	metadata, _ := p.node.Metadata().Of("a")
	if got := strings.ReplaceAll(fmt.Sprint(m.Services, metadata.Labels, metadata.Roles, " ", metadata.Version), " 127.0.0.1", ""); got != want {
		t.Errorf("the node shows %s, want %s", got, want)
	}
}

func change(t *testing.T, p *Publisher) {
	t.Helper()
	must(t, p.UpdateServices(map[string]*string{"grpc": new("90")}))
	must(t, p.SetMetadata(admin.MetadataChange{Roles: []string{}, Version: new("1.1"), Labels: map[string]*string{"shard": new("7"), "empty": new(""), "old": nil}}))
	must(t, p.SetHealth(hearsay.HealthUnhealthy))
}

const afterChange = "[{grpc:90} {http:80}] map[empty: shard:7] [] 1.1"

// Later versions must read this file. If its format changes, add another one.
func TestChangesSurviveInFileOfVersion1(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "changes")
		p, _ := start(t, path, configured(t))
		change(t, p)
		if got := readText(t, path); got != readText(t, "testdata/version1.json") {
			t.Errorf("the file differs from testdata/version1.json:\n%s", got)
		}
		p, log := start(t, path, configured(t))
		requireShown(t, p, afterChange)
		requireFindings(t, p, "still_drained")
		if p.Health()[Member] != hearsay.HealthUnhealthy || !strings.Contains(log.String(), "[services.grpc labels.empty labels.old labels.shard roles app_version]") {
			t.Errorf("the health is %v, and the log %s", p.Health(), log)
		}
		must(t, p.SetHealth(hearsay.HealthHealthy))
		if p, _ = start(t, path, configured(t)); p.Health()[Member] != hearsay.HealthUnreported {
			t.Errorf("the health %v has survived", p.Health())
		}
	})
}

func TestLaterEditOfConfigurationReplacesChange(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		testenv.Virtual(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "changes")
			p, log := start(t, path, configured(t))
			change(t, p)
			edited := configured(t)
			edited.Labels["shard"], edited.Roles, edited.Services = "2", []string{"db"}, nil
			if restarts {
				p, log = start(t, path, edited)
			} else {
				must(t, p.Reload(edited))
			}
			requireShown(t, p, "[{grpc:90}] map[empty: shard:2] [db] 1.1")
			if !strings.Contains(log.String(), `replaces changes made at run time" values="[labels.shard roles]"`) {
				t.Errorf("the log is %s", log)
			}
			p, _ = start(t, path, configured(t)) // the replaced changes do not return
			requireShown(t, p, "[{grpc:90} {http:80}] map[empty: shard:1] [web] 1.1")
		})
	}
}

func TestRefusedChangeHasNoEffectAndUnsavedOneHas(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		folder := t.TempDir()
		path := filepath.Join(folder, "changes")
		p, _ := start(t, path, configured(t))
		change(t, p)
		before, large := readText(t, path), configured(t)
		large.Services, large.Labels["large"] = nil, strings.Repeat("a", 4096)
		if p.Reload(large) == nil || p.UpdateServices(map[string]*string{"a": new("b")}) == nil || readText(t, path) != before {
			t.Error("an invalid change is accepted or saved")
		}
		requireShown(t, p, afterChange)

		must(t, os.RemoveAll(folder))
		failure, _ := errors.AsType[*admin.Error](p.UpdateServices(map[string]*string{"grpc": nil}))
		reports := p.node.(*hearsay.Node).Stats
		if failure == nil || failure.Code != admin.CodeNotSaved || len(reports().Libraries["changes"].Findings) != 1 {
			t.Errorf("the error is %v, and the reports are %v", failure, reports().Libraries)
		}
		requireShown(t, p, strings.Replace(afterChange, "{grpc:90} ", "", 1))
		must(t, os.Mkdir(folder, 0o700))
		if must(t, p.Reload(configured(t))); len(reports().Libraries) > 0 || strings.Contains(readText(t, path), "grpc") {
			t.Errorf("after the repair: %v, %s", reports().Libraries, readText(t, path))
		}
	})
}

func TestChangesOfAnotherNodeAreNotDropped(t *testing.T) {
	for change, want := range map[string]string{
		`"health": "unhealthy"`:                      "reported health",
		`"service_health": {"http": "unhealthy"}`:    "reported health",
		`"published": {"services": {"grpc": "90"}}`:  "services.grpc",
		`"configured": {"services": {"http": "80"}}`: "services.http",
		`"published": {"labels": {"rack": "7"}}`:     "labels.rack",
	} {
		testenv.Virtual(t, func(t *testing.T) {
			path, foreign := filepath.Join(t.TempDir(), "changes"), `{"format": "hearsay-changes", "version": 1, "cluster": "test", "node_id": "old", `+change+"}"
			must(t, os.WriteFile(path, []byte(foreign), 0o600))
			_, err := Open(path, configured(t), slog.New(slog.DiscardHandler))
			if err == nil || !strings.Contains(err.Error(), want) || readText(t, path) != foreign {
				t.Errorf("%s: Open gives %v, or has changed the file", change, err)
			}
		})
	}
}

func TestFileOfAnotherNodeWithoutChangesIsSetAside(t *testing.T) {
	const unchanged = `{"format": "hearsay-changes", "version": 1, "cluster": "test", "node_id": "a",
		"configured": {"roles": ["db"]}, "published": {"roles": ["db"]}}`
	for _, name := range []string{`"a"`, `"test"`} {
		testenv.Virtual(t, func(t *testing.T) {
			path, foreign := filepath.Join(t.TempDir(), "changes"), strings.Replace(unchanged, name, `"other"`, 1)
			must(t, os.WriteFile(path, []byte(foreign), 0o600))
			p, _ := start(t, path, configured(t))
			requireShown(t, p, "[{http:80}] map[old:1 shard:1] [web] 1.0")
			requireFindings(t, p, "changes_set_aside")
			if p.Health()[Member] != hearsay.HealthUnreported || readText(t, path+".foreign") != foreign {
				t.Errorf("the health is %v, or the file has changed", p.Health())
			}
			must(t, errors.Join(os.Remove(path+".foreign"), p.Reload(configured(t))))
			requireFindings(t, p)
		})
	}
}

func TestUnwritableFileDoesNotStopTheStart(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		p, _ := start(t, filepath.Join(t.TempDir(), "missing", "changes"), configured(t))
		requireFindings(t, p, "changes_not_saved")
	})
}

func requireFindings(t *testing.T, p *Publisher, kinds ...string) {
	t.Helper()
	found := p.node.(*hearsay.Node).Stats().Libraries["changes"].Findings
	if !slices.EqualFunc(found, kinds, func(f hearsay.Finding, kind string) bool { return f.Kind == kind }) {
		t.Errorf("the findings are %v, want %v", found, kinds)
	}
}

func TestUnusableFileIsRefusedAndKept(t *testing.T) {
	valid := readText(t, "testdata/version1.json")
	for _, test := range [][2]string{
		{"", "is damaged"}, {valid[:100], "is damaged"}, {"cluster: test", "another program"},
		{`{"version": 1, "cluster": "test", "node_id": "a"}`, "not a changes file"},
		{`{"format": "hearsay-changes", "published": 1, "version": 2}`, "version 2 of a newer agent"},
		{strings.Replace(valid, `"90"`, `"none"`, 1), "do not fit the configuration"},
	} {
		path := filepath.Join(t.TempDir(), "changes")
		must(t, os.WriteFile(path, []byte(test[0]), 0o600))
		_, err := Open(path, configured(t), slog.New(slog.DiscardHandler))
		if err == nil || !strings.Contains(err.Error(), test[1]) || readText(t, path) != test[0] {
			t.Errorf("%v, want %q", err, test[1])
		}
	}
}
