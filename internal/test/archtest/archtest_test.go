package archtest

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// root returns the folder with the module's go.mod.
func root(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			t.Fatal("no parent folder has a go.mod")
		}
		dir = parent
	}
}

func TestModuleFollowsEveryRule(t *testing.T) {
	m := thisModule(t)
	if len(m.Packages) < 8 {
		t.Fatalf("found only %d packages", len(m.Packages))
	}
	follow(t, m, slices.Concat(Rules, RulesForTests))
}

func TestOtherModulesFollowTheRulesForTests(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(root(t), "*", "go.mod"))
	if err != nil || len(files) < 4 {
		t.Fatalf("found the modules %v, %v", files, err)
	}
	for _, file := range files {
		m, err := Load(os.DirFS(filepath.Dir(file)))
		if err != nil {
			t.Fatal(err)
		}
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) { follow(t, m, RulesForTests) })
	}
}

func follow(t *testing.T, m *Module, rules []Rule) {
	for _, rule := range rules {
		t.Run(rule.Name, func(t *testing.T) {
			for _, problem := range m.Problems(rule.Check) {
				t.Error(problem)
			}
		})
	}
}

// linked lists the modules that programs may contain if they import a package, besides
// the standard library, this module and those of golang.org/x. Unlike Links it covers what other modules import.
var linked = []struct {
	packages []string
	modules  []string
	because  string
}{
	{
		packages: []string{"", "/gossiper", "/membership", "/transport", "/transport/memory", "/transport/multi", "/transport/tcp", "/transport/udp", "/eventstream", "/discovery", "/gen/hearsay/v1", "/state", "/status", "/wire"},
		because:  "importing hearsay adds only modules of the Go project to a service",
	},
	{
		packages: []string{"/topic", "/placement/sharded", "/sim"},
		because:  "only a program that imports hearsayproto links the protobuf module for its messages",
	},
	{
		packages: []string{"/hearsayproto"},
		modules:  []string{"google.golang.org/protobuf"},
		because:  "the messages of protoc-gen-go need no compiler",
	},
	{
		packages: []string{"/transport/quic"},
		modules:  []string{"github.com/quic-go/quic-go"},
		because:  "QUIC needs only quic-go",
	},
	{
		packages: []string{"/config"},
		modules:  []string{"github.com/quic-go/quic-go", "go.yaml.in/yaml/v4"},
		because:  "programs that run a node do not contain the generator",
	},
	{
		packages: []string{"/quorum"},
		modules:  []string{"go.etcd.io/raft/v3", "google.golang.org/protobuf"},
		because:  "the quorum needs only Raft and its messages",
	},
	{
		packages: []string{"/cmd/hearsay"},
		modules: []string{"github.com/quic-go/quic-go", "go.yaml.in/yaml/v4",
			"github.com/spf13/cobra", "github.com/spf13/pflag", "github.com/inconshreveable/mousetrap", "google.golang.org/protobuf",
			"github.com/bufbuild/protocompile", "github.com/miekg/dns", "go.etcd.io/raft/v3", "go.etcd.io/bbolt",
			"github.com/KimMachineGun/automemlimit", "github.com/pbnjay/memory"},
		because: "the command adds only its command line, the JSON of calls, the reader of schemas, DNS, Raft, " +
			"the disk store of hearsay dev and its memory limit to a program that runs a node",
	},
}

// listed contains the fields of `go list -json` that the test reads.
type listed struct {
	ImportPath string
	Deps       []string
	Standard   bool
	Module     *struct{ Path string }
}

func TestProgramsContainOnlyTheModulesTheyNeed(t *testing.T) {
	testenv.Long(t)
	packages := list(t)
	for _, set := range linked {
		for _, suffix := range set.packages {
			p, ok := packages[ModulePath+suffix]
			if !ok {
				continue // not built for this system
			}
			for _, dep := range p.Deps {
				d := packages[dep]
				if d.Standard || d.Module == nil || d.Module.Path == ModulePath {
					continue
				}
				if strings.HasPrefix(d.Module.Path, "golang.org/x/") || slices.Contains(set.modules, d.Module.Path) {
					continue
				}
				t.Errorf("%s contains %s of module %s: %s", p.ImportPath, dep, d.Module.Path, set.because)
			}
			if slices.ContainsFunc(p.Deps, func(dep string) bool { return strings.HasPrefix(dep, ModulePath+"/internal/codegen") }) {
				t.Errorf("%s contains the generator: programs that run a node may not", p.ImportPath)
			}
		}
	}
}

// list returns all packages of the module and their dependencies, by import path.
func list(t *testing.T) map[string]listed {
	t.Helper()
	command := exec.Command("go", "list", "-e", "-deps", "-json=ImportPath,Deps,Standard,Module", "./...")
	command.Dir = root(t)
	command.Stderr = os.Stderr
	output, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	packages := make(map[string]listed)
	for decoder := json.NewDecoder(output); ; {
		var p listed
		err := decoder.Decode(&p)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		packages[p.ImportPath] = p
	}
	if err := command.Wait(); err != nil {
		t.Fatal(err)
	}
	return packages
}
