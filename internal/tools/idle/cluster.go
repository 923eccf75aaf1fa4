package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

const clusterSize = 3

// configuration is the file of a plain agent. Its arguments are the node ID, the cluster's name, the agent's port, the seed's
// port and the admin address.
const configuration = `
node_id: %[1]s
data_dir: %[1]s
transport: udp
udp:
  key_file: %[2]s.keys
  listen: 127.0.0.1:%[3]s
seeds: ["127.0.0.1:%[4]s"]
agent:
  admin: %[5]s
`

// everything continues configuration.
const everything = `
  kv: true
  dns: 127.0.0.1:0
  web: 127.0.0.1:0
  metrics: 127.0.0.1:0
  quorum: {expect: 3}
  placements: [{shards: 4096, copies: 3}]
  on_message: [{topic: news, program: /bin/true}]
  on_event: [{program: /bin/true}]
`

// cluster is a group of agents with equal settings.
type cluster struct {
	// name is the title of its row, and begins the names of its agents and files.
	name string
	// dir is the folder for these files.
	dir string
	// settings is appended to configuration.
	settings string
	// check has the arguments of a command that succeeds only if the cluster works.
	check []string
	// agents has the processes that have started.
	agents []*process.Process
}

func (c *cluster) start(ctx context.Context) error {
	if err := runToEnd(c.command(ctx, "keygen", "-file", c.name+".keys")); err != nil {
		return err
	}
	var seedPort string
	for i := range clusterSize {
		port, err := process.ReservePortUntilExit()
		if err != nil {
			return err
		}
		seedPort = cmp.Or(seedPort, port)
		file := filepath.Join(c.dir, c.nodeID(i)+".yaml")
		text := fmt.Sprintf(configuration, c.nodeID(i), c.name, port, seedPort, c.adminAddress(i)) + c.settings
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return err
		}
		agent, err := process.Start(c.command(ctx, "agent", "-config", file))
		if err != nil {
			return err
		}
		c.agents = append(c.agents, agent)
	}
	return nil
}

// verify runs the check, because agents that have not found each other would look cheap.
func (c *cluster) verify(ctx context.Context) error {
	args := append([]string{c.check[0], "-admin", c.adminAddress(0)}, c.check[1:]...)
	return runToEnd(c.command(ctx, args...))
}

func (c *cluster) kill() {
	for _, agent := range c.agents {
		agent.Kill()
	}
}

func (c *cluster) nodeID(i int) string { return fmt.Sprintf("%s-%d", c.name, i) }

func (c *cluster) adminAddress(i int) string {
	return "unix://" + filepath.Join(c.dir, c.nodeID(i)+".sock")
}

func (c *cluster) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, *program, args...)
	cmd.Dir = c.dir
	return cmd
}

func runToEnd(cmd *exec.Cmd) error {
	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, output)
	}
	return nil
}
