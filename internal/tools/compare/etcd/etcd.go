// Package etcd builds etcd's server for the comparisons, so that they measure a current version, and not the old one of a
// distribution. The server's many dependencies are in server.mod, so nothing else downloads or compiles them.
//
// To raise the version, run these commands in the folder above:
//
//	go get -modfile=etcd/server.mod go.etcd.io/etcd/server/v3@latest
//	go get go.etcd.io/etcd/client/v3@latest && go mod tidy
package etcd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	serverModule  = "go.etcd.io/etcd/server/v3"
	compareModule = "github.com/hearsay-gossip/hearsay/internal/tools/compare"
)

// Build returns the path of the server, which is in Go's build cache. The first call on a machine downloads and compiles it,
// which takes a minute or two. The working directory must be within the module of the comparisons.
func Build(ctx context.Context) (program string, err error) {
	dir, err := goOutput(ctx, "list", "-m", "-f={{.Dir}}", compareModule)
	if err != nil {
		return "", fmt.Errorf("cannot find the source of etcd: %w: start the comparison with make compare", err)
	}
	program, err = goOutput(ctx, "tool", "-modfile="+filepath.Join(dir, "etcd", "server.mod"), "-n", serverModule)
	if err != nil {
		return "", fmt.Errorf("cannot build etcd: %w", err)
	}
	return program, nil
}

// goOutput runs the go command, whose progress and errors go to standard error.
func goOutput(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stderr = os.Stderr
	printed, err := cmd.Output()
	return strings.TrimSpace(string(printed)), err
}
