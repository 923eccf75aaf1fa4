package hosts

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// home is the working directory of the user who follows a recipe.
const home = "var/lib/home"

const quickStart = "docs/start/agent.md"

// recipe has the commands for a cluster of several hosts.
type recipe struct {
	// credentials run on the first host. One with NAME runs once for each host.
	credentials            []string
	startFirst, startOther string
	// copied are the files that each host gets from the first one. config is the content of quic.yaml, if there is one.
	copied []string
	config string
}

// recipeOfQuickStart returns the commands of docs/start/agent.md for three hosts.
func recipeOfQuickStart(t *testing.T, transport string) recipe {
	t.Helper()
	r := plainRecipe(transport)
	command := documented(t, quickStart, "Run this command on each host.*\n\n```sh\n(.*)\n```")
	if transport == "quic" {
		command = strings.Replace(command, "-key keys", "-config quic.yaml", 1)
	} else {
		r.credentials = []string{documented(t, quickStart, "```sh\n(hearsay keygen .*)\n```")}
	}
	r.startFirst = strings.ReplaceAll(command, "HOST", "n")
	r.startOther = r.startFirst
	return r
}

// plainRecipe returns the fewest commands that form a cluster. It has no quorum, and the first host is the only seed.
func plainRecipe(transport string) recipe {
	r := recipe{credentials: []string{"hearsay keygen -file keys"}, copied: []string{"keys"}, startFirst: "hearsay agent -key keys -data-dir data"}
	if transport == "quic" {
		r = recipe{
			credentials: []string{"hearsay cert ca -cluster hearsay", "hearsay cert node -cluster hearsay -id NAME"},
			copied:      []string{"ca.pem", "NAME.pem", "NAME.key"},
			config:      "transport: quic\n" + `tls: {ca_file: ca.pem, cert_file: "{node_id}.pem", key_file: "{node_id}.key"}`,
			startFirst:  "hearsay agent -config quic.yaml -data-dir data",
		}
	}
	r.startOther = r.startFirst + " -join HOST"
	return r
}

// install gives each host a user who is not root, and the files that the recipe needs.
func (r recipe) install(l *lab) {
	l.t.Helper()
	first := l.hosts[0]
	for _, h := range l.hosts {
		h.addUser("ann", home, home, "run/hearsay")
		for _, command := range r.credentials {
			if h == first || strings.Contains(command, "NAME") {
				first.runAsUser(strings.ReplaceAll(command, "NAME", h.name))
			}
		}
		for _, name := range r.copied {
			name = strings.ReplaceAll(name, "NAME", h.name)
			content, err := os.ReadFile(filepath.Join(first.dir, home, name))
			if err != nil {
				l.t.Fatal(err)
			}
			h.giveUser(name, string(content), 0o600)
		}
		if r.config != "" {
			h.giveUser("quic.yaml", r.config, 0o644)
		}
	}
}

// command returns the command that starts the agent of a host.
func (r recipe) command(h *host) string {
	if first := h.lab.hosts[0]; h != first {
		return strings.ReplaceAll(r.startOther, "HOST", first.name)
	}
	return r.startFirst
}

// withoutFiles returns the recipe without its data directory.
func (r recipe) withoutFiles() recipe {
	flag := regexp.MustCompile(` -data-dir \S+`)
	r.startFirst, r.startOther = flag.ReplaceAllString(r.startFirst, ""), flag.ReplaceAllString(r.startOther, "")
	return r
}

// withTwoSeeds returns the recipe with the first two hosts as the seeds of all.
func (r recipe) withTwoSeeds() recipe {
	r.startFirst += " -join n1 -join n2"
	r.startOther = r.startFirst
	return r
}

// asUser returns the arguments that run a line in the shell of the user.
func asUser(line string) []string {
	login := "unset XDG_STATE_HOME; export HOME=/" + home + "; cd; exec "
	return []string{"setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "sh", "-ec", login + line}
}

// runAsUser runs a line that must succeed, and returns its output.
func (h *host) runAsUser(line string) string {
	h.lab.t.Helper()
	output, err := h.command(asUser(line)...).CombinedOutput()
	if err != nil {
		h.lab.t.Fatalf("%s: %s: %v\n%s", h.name, line, err, output)
	}
	return string(output)
}

// giveUser replaces a file in the home of the user.
func (h *host) giveUser(name, content string, mode os.FileMode) {
	h.lab.t.Helper()
	h.write(filepath.Join(home, name), content, mode)
	if err := os.Chown(filepath.Join(h.dir, home, name), 1000, 1000); err != nil {
		h.lab.t.Fatal(err)
	}
}
