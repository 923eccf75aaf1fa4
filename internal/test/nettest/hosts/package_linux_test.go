package hosts

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var (
	debianRoot = flag.String("debian", "", "a folder with Debian, for TestPackage")
	debFile    = flag.String("deb", "", "the package for TestPackage")
)

// The commands of docs/operate/systemd.md, and the rolling restart of upgrade.md, work on hosts that have Debian and its systemd.
func TestPackage(t *testing.T) {
	testenv.Long(t)
	if *debianRoot == "" || *debFile == "" {
		testenv.Unavailable(t, "run .ci/step package-test")
	}
	block := func(page, first string) string { return documented(t, "docs/"+page, "(?s)```sh\n("+first+".*?)```") }
	const manual = "operate/systemd.md"
	l := newLab(t, 3, lan4)
	l.hosts[0].name, l.hosts[1].name = "seed-1.example.com", "seed-2.example.com"
	l.hosts[0].run("hearsay keygen -file keys")
	l.copyKeys("keys")
	var all []debianHost
	for n, h := range l.hosts {
		m, install := bootDebian(h), block(manual, `apt-get install -y \./`)
		if all = append(all, m); n == 1 { // without the package
			_, rest, _ := strings.Cut(install, "\n")
			m.do("dpkg --extract *.deb files; cp files/usr/bin/hearsay /usr/local/bin; cp -r deploy/config /usr/share/hearsay")
			install = block(manual, `useradd [^\n]* hearsay\n`) + rest
		}
		m.do(install)
	}
	const isWhole = "hearsay members | grep '3 live'"
	for _, m := range all {
		m.await(isWhole)
		m.do(block(manual, "cp /usr/share"))
		m.await(isWhole)
	}
	first, last := all[0], all[2]
	first.do("hearsay kv set flag on -wait all -timeout 1m; timeout 60 hearsay lock job -- true")
	last.do("echo '{roles: [web], services: {http: 8080}}' >/etc/hearsay/http.yaml; systemctl reload hearsay")

	const hasBackend = "dig +short @127.0.0.1 http.service.hearsay.internal | grep 10.77.0.3"
	first.do(block(manual, "mkdir"))
	first.await(hasBackend)
	first.do("sudo -u hearsay hearsay agent -config /etc/hearsay -check -strict -this-host")
	first.do("! sudo -u hearsay hearsay agent -config /etc/hearsay -check -strict -metrics :81")

	first.host.write("update-haproxy", block("agent/services.md", "#!/bin/sh"), 0o755)
	first.host.write("haproxy.yaml", "agent: {on_event: ["+documented(t, "docs/agent/services.md", `-on-event ('.*')`)+"]}", 0o644)
	first.do(`cp update-haproxy /usr/local/bin; cp haproxy.yaml /etc/hearsay; cd /etc/haproxy; { cat haproxy.cfg; printf 'listen web\n bind :80\n'; } >base.cfg`)
	first.do(block(manual, "apt-get install -y polkitd"))
	const isInHAProxy = "grep 10.77.0.3:8080 /etc/haproxy/haproxy.cfg"
	first.await(isInHAProxy + "; journalctl -u haproxy | grep Reloaded")

	l.batch(l.switchName(), "link set "+last.host.port+" master other") // a partition
	first.await("! " + isInHAProxy)
	restart := strings.Replace(block("operate/upgrade.md", "set -e"), "n3 n2 n1", l.hosts[2].name+" "+l.hosts[1].name+" "+l.hosts[0].name, 1)
	const processID = "systemctl show -P MainPID hearsay"
	for _, m := range all {
		m.do(processID + " >before")
	}
	if output, err := first.operate(all, restart); err == nil {
		t.Fatalf("the rolling restart succeeds without a member:\n%s", output)
	}
	for _, m := range all {
		m.do(processID + " | cmp - before")
	}
	l.batch(l.switchName(), "link set "+last.host.port+" master main")
	first.await(isInHAProxy)

	if output, err := first.operate(all, restart); err != nil {
		t.Fatalf("the rolling restart: %v\n%s", err, output)
	}
	for _, m := range all {
		m.do("hearsay kv get flag; ! " + processID + " | cmp - before")
	}

	// One socket has a group of the user, and the other one a group of the unit.
	first.do(`groupadd app; groupadd monitoring; ` + documented(t, "docs/agent/http-api.md", "`(usermod .*?)`") + `
printf '[Service]\nSupplementaryGroups=monitoring\n' >/etc/systemd/system/hearsay.service.d/groups.conf
echo 'agent: {admin_group: app, read_only: "unix:///run/hearsay/read.sock", read_only_group: monitoring}' >/etc/hearsay/groups.yaml
systemctl daemon-reload; systemctl restart hearsay
sudo -u hearsay hearsay agent -config /etc/hearsay -check -strict`)
	first.do(processID + " >before; dpkg -i *.deb") // an upgrade
	first.await(`[ $(systemctl show -P MainPID hearsay) != $(cat before) ]; hearsay kv get flag; hearsay doctor; ` + hasBackend)
	last.do(processID + " >before; dpkg -i *.deb; systemctl restart hearsay; hearsay wait; ! " + processID + " | cmp - before") // in the loop
	last.do("echo 'agent: {handlers: [x=./missing]}' >/etc/hearsay/broken.yaml; ! systemctl reload hearsay")
	last.do("dpkg -i *.deb 2>&1 | grep 'keeps running'; hearsay kv get flag; ! systemctl restart hearsay")
	last.do("rm /etc/hearsay/broken.yaml; systemctl restart hearsay; hearsay kv get flag -timeout 1m")
	last.do("dpkg --purge hearsay; test -s /var/lib/hearsay/kv.db; ! systemctl is-active hearsay")
	first.await("hearsay members | grep '2 live'")
}

// The commands of docs/operate/systemd.md for a service work with deploy/app.service.
func TestPackageOfAService(t *testing.T) {
	testenv.Long(t)
	if *debianRoot == "" || *debFile == "" {
		testenv.Unavailable(t, "run .ci/step package-test")
	}
	block := func(first string) string {
		return documented(t, "docs/operate/systemd.md", "(?s)```sh\n("+first+".*?)```")
	}
	h := newLab(t, 1, lan4).hosts[0]
	if err := buildService(); err != nil {
		t.Fatal(err)
	}
	h.run("hearsay keygen -file keys")
	h.write("node.yaml", serviceConfig(t), 0o644)
	h.must("cp", filepath.Join(programs, "hearsay"), filepath.Join(programs, "service"), h.dir)
	m := bootDebian(h)
	m.do("cp hearsay /usr/local/bin; cp service /usr/local/bin/shortener; cp deploy/app.service .")
	m.do(block(`useradd [^\n]* shortener\n`))
	m.await(`hearsay map put notes a '"kept"'; sudo hearsay doctor`)

	restart := block("sudo -u")
	const processID = "systemctl show -P MainPID shortener"
	m.do(processID + " >before; sed -i 's/:9746/:81/' /etc/shortener/node.yaml")
	m.do("! { " + restart + "}; " + processID + " | cmp - before")
	m.do("sed -i 's/:81/:9747/' /etc/shortener/node.yaml; " + restart + "! " + processID + " | cmp - before")
	m.await("hearsay map get notes a | grep kept")

	m.do("systemctl stop shortener; [ $(systemctl show -P Result shortener) = success ]")
	m.do(block("sed") + "systemctl daemon-reload; systemctl start shortener; [ ! -e /run/hearsay ]")
	m.await(documented(t, "docs/operate/systemd.md", "`(sudo hearsay doctor -admin .*?)`"))

	// Without its two lines, the unit hides the socket.
	m.do("sed -i '/^RuntimeDirectory=/d; /^Environment=/d' /etc/systemd/system/shortener.service")
	m.do("systemctl daemon-reload; systemctl restart shortener; hearsay status 2>&1 | grep RuntimeDirectory=hearsay")
	m.await("journalctl -u shortener | grep RuntimeDirectory=hearsay")
}

// debianHost is a host that has booted Debian. Its folder /host has the package, deploy/ and the files of the host.
type debianHost struct {
	host *host
	// init is the process ID of its systemd.
	init string
}

func bootDebian(h *host) debianHost {
	t := h.lab.t
	t.Helper()
	root := filepath.Join(t.TempDir(), "root")
	h.writeNames()
	h.must("cp", "-a", *debianRoot, root)
	h.must("cp", "-r", *debFile, "../../../../deploy", h.dir)
	h.must("cp", filepath.Join(h.dir, "etc/hosts"), filepath.Join(root, "etc"))
	h.must("rm", "-f", root+"/etc/hostname", root+"/etc/resolv.conf")
	h.must("chmod", "755", h.dir)

	// This machine need not run systemd, so the container gets its control groups from the test.
	script, groups := "", trackingGroups(t, h.namespace)
	for _, group := range groups {
		script += fmt.Sprintf("mkdir '%s'; echo 0 >'%[1]s/cgroup.procs'\n", group)
	}
	container := exec.Command("sh", "-ec", script+`exec "$@"`, "sh",
		"systemd-nspawn", "--boot", "--quiet", "--console=passive", "--register=no", "--keep-unit", "--resolv-conf=off", "--link-journal=no",
		"--directory", root, "--machine", h.namespace, "--hostname", h.name, "--bind", h.dir+":/host",
		"--network-namespace-path", "/run/netns/"+h.namespace)
	container.Stderr = os.Stderr
	if err := container.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = container.Process.Signal(syscall.SIGTERM)
		_ = container.Wait()
		for _, group := range groups {
			_ = exec.Command("find", group, "-type", "d", "-delete").Run()
		}
	})
	m := debianHost{host: h}
	for deadline := time.Now().Add(testenv.Hung); m.init == "" && time.Now().Before(deadline); <-time.After(100 * time.Millisecond) {
		child, _ := exec.Command("pgrep", "--exact", "--parent", strconv.Itoa(container.Process.Pid), "systemd").Output()
		m.init = strings.TrimSpace(string(child))
	}
	if m.init == "" {
		t.Fatalf("%s does not boot", h.name)
	}
	m.await("systemctl is-active multi-user.target")
	return m
}

// trackingGroups returns folders for control groups below those of the test, in the hierarchies in which systemd tracks processes.
func trackingGroups(t *testing.T, name string) (folders []string) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	for mount, controller := range map[string]string{"": "", "unified": "", "systemd": "name=systemd"} {
		if path := regexp.MustCompile(`(?m)^\d+:` + controller + `:(.*)$`).FindSubmatch(own); path != nil {
			parent := filepath.Join("/sys/fs/cgroup", mount, string(path[1]))
			if _, err := os.Stat(parent + "/cgroup.procs"); err == nil {
				folders = append(folders, filepath.Join(parent, name))
			}
		}
	}
	return folders
}

// prefix returns the words that let a command run on the host.
func (m debianHost) prefix() string {
	return "nsenter --all --target " + m.init + " env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin"
}

func (m debianHost) try(script string) ([]byte, error) {
	return exec.Command("sh", "-c", m.prefix()+` sh -ec "$0"`, "cd /host\n"+script).CombinedOutput()
}

// operate runs a script in which hearsay is the command on this host, and ssh leads to any of the hosts.
func (m debianHost) operate(hosts []debianHost, script string) ([]byte, error) {
	cases := ""
	for _, other := range hosts {
		cases += fmt.Sprintf(`%s) shift; %s "$@";; `, other.host.name, other.prefix())
	}
	commands := fmt.Sprintf(`hearsay() { %s hearsay "$@"; }; ssh() { case $1 in %s*) return 255;; esac; }; `, m.prefix(), cases)
	return exec.Command("sh", "-xc", commands+script).CombinedOutput()
}

// do runs a script as root, and await repeats one until it succeeds.
func (m debianHost) do(script string)    { m.tryFor(0, script) }
func (m debianHost) await(script string) { m.tryFor(testenv.Hung, script) }

func (m debianHost) tryFor(patience time.Duration, script string) {
	for deadline := time.Now().Add(patience); ; <-time.After(500 * time.Millisecond) {
		output, err := m.try(script)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			log, _ := m.try("journalctl --lines 30")
			m.host.lab.t.Fatalf("%s: %s: %v\n%s\n%s", m.host.name, script, err, output, log)
		}
	}
}
