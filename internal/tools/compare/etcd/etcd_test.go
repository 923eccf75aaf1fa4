package etcd

import (
	"os"
	"strings"
	"testing"
)

func requiredVersion(t *testing.T, file, module string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, isRequired := strings.Cut(string(text), module+" v")
	if !isRequired {
		t.Fatalf("%s does not require %s", file, module)
	}
	return strings.Fields(rest)[0]
}

// The comparisons print only the version of the server.
func TestClientHasTheVersionOfTheServer(t *testing.T) {
	server := requiredVersion(t, "server.mod", serverModule)
	for _, module := range []string{"go.etcd.io/etcd/api/v3", "go.etcd.io/etcd/client/v3"} {
		if got := requiredVersion(t, "../go.mod", module); got != server {
			t.Errorf("%s is %s, but the server is %s: the comment of this package says how to raise both", module, got, server)
		}
	}
}
