//go:build unix

package compat

import (
	"os"
	"path/filepath"
	"strings"
)

// testMixedState runs a released agent, n1, beside two of today. At the end, each version opens a file of the other alone, so
// that no peer can supply what it fails to read.
func testMixedState(c *cluster, released, today version) {
	startWithFile := func(id string, own version) {
		c.flags = []string{"-kv", "-kv-file", filepath.Join(c.folder, id+".db")}
		c.start(id, own, today, anyPort)
	}
	write := func(id string, args ...string) { c.mustKV(today, id, append(args, "-wait", "3")...) }
	save := func(name string, content []byte) string {
		name = filepath.Join(c.folder, name)
		must(c.t, os.WriteFile(name, content, 0o600))
		return name
	}
	const values = `{"key":"n1","value":"größe"} {"key":"n2","value":"größe"} {"key":"n3","value":"größe"} `
	startWithFile("n1", released)
	startWithFile("n2", today)
	startWithFile("n3", today)
	c.check()
	for _, id := range nodeIDs[:3] {
		write(id, "set", id, "größe")
		write(id, "add", "sum", "5")
	}
	c.requireExports("the first writes", values+`{"key":"sum","counter":15}`)
	backups := []string{
		save("export", []byte(c.mustKV(released, "n1", "export"))),
		save("copy", readFile(c.t, filepath.Join(c.folder, "n1.db"))),
		save("backup", []byte(c.mustKV(today, "n3", "export", "-backup"))),
	}
	for _, remover := range []string{"n2", "n1"} {
		write(remover, "remove", "sum")
		c.requireExports("a removal by "+remover, values)
		write("n1", "add", "sum", "1")
		write("n3", "add", "sum", "2")
		c.requireExports("additions after a removal by "+remover, values+`{"key":"sum","counter":3}`)
	}
	for _, backup := range backups {
		write("n1", "remove", "n2")
		write("n1", "set", "later", "x")
		write("n2", "import", backup, "-replace", "-whole")
		write("n1", "add", "sum", "1")
		c.requireExports("the import of "+backup, values+`{"key":"sum","counter":16}`)
	}
	write("n1", "import", backups[2], "-replace")
	write("n2", "add", "sum", "1")
	c.requireExports("an import on the released agent", values+`{"key":"sum","counter":16}`)
	for id, opener := range map[string]version{"n1": today, "n2": released} {
		c.leaveAll()
		heir := id + "-heir" // under its old ID, the node would wait for its former peers
		save(heir+".db", readFile(c.t, filepath.Join(c.folder, id+".db")))
		startWithFile(heir, opener)
		c.requireExports("a start with the other version's file", values+`{"key":"sum","counter":16}`)
	}
	c.leaveAll()
}

func (c *cluster) leaveAll() {
	for id, a := range c.agents {
		a.leave()
		delete(c.agents, id)
	}
}

// requireExports compares the values and counters of each agent with lines that are separated by spaces.
func (c *cluster) requireExports(after, want string) {
	c.t.Helper()
	for id, a := range c.agents {
		var got []string
		for _, line := range strings.Fields(c.mustKV(a.own, id, "export")) {
			if strings.HasPrefix(line, `{"key":`) {
				got = append(got, line)
			}
		}
		if strings.Join(got, " ") != strings.TrimSpace(want) {
			c.t.Errorf("after %s, %v has\n%s, want\n%s", after, a, got, want)
		}
	}
}
