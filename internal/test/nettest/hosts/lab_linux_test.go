package hosts

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// prefixVariable is the environment variable with the prefix of the names of all namespaces. With it,
// .ci/net-test removes the namespaces of a test that was killed.
const prefixVariable = "NET_TEST_PREFIX"

// needLab ends the test unless this machine can create a lab.
func needLab(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		testenv.Unavailable(t, "network namespaces need root")
	}
	needCommand(t, "ip", "iproute2")
	if err := buildAgent(); err != nil {
		t.Fatal(err)
	}
}

// needCommand ends the test unless a command is installed.
func needCommand(t *testing.T, command, debianPackage string) {
	t.Helper()
	if _, err := exec.LookPath(command); err != nil {
		testenv.Unavailable(t, "the command %s is not installed: install the package %s", command, debianPackage)
	}
}

var labs atomic.Uint32

// lab is a local network (LAN) with hosts. Its switch and each host have a namespace.
type lab struct {
	t      *testing.T
	prefix string
	hosts  []*host
	stalls *stalls
	// service has the addresses of the name "hearsay", such as those of a service of Kubernetes.
	service []netip.Addr
}

// host is a machine with its own network interfaces, host name, and folders /etc, /run and
// /var/lib. It uses the other folders of this machine.
type host struct {
	lab       *lab
	name      string
	namespace string
	port      string // the port of the switch
	dir       string // has the host's own folders, and is the working directory of its commands
	// program replaces the command hearsay in agents, unless it is empty.
	program string
	// addresses are those of the host on the LAN. The other hosts resolve its name to them.
	addresses []netip.Addr
	// ownNames are the addresses for the host's own name in its /etc/hosts. By default, the
	// file has the line of Debian's installer, "127.0.1.1 NAME".
	ownNames []netip.Addr
}

// nic is a network interface of each host of a lab.
type nic struct {
	// onLAN: the interface is connected to the LAN. Otherwise, its packets reach nobody.
	onLAN bool
	// addresses have the prefix length. A % stands for the number of the host.
	addresses []string
}

var (
	lan4     = nic{onLAN: true, addresses: []string{"10.77.0.%/24"}}
	lan6     = nic{onLAN: true, addresses: []string{"fd77::%/64"}}
	lanBoth  = nic{onLAN: true, addresses: []string{"10.77.0.%/24", "fd77::%/64"}}
	lanLater = nic{onLAN: true}
	// virtualBoxNAT is the first interface of VirtualBox's machines. All have the same address.
	virtualBoxNAT = nic{addresses: []string{"10.0.2.15/24"}}
)

// newLab creates hosts with the names n1, n2 and so on. Their interfaces are eth0, eth1 and
// so on. The lab is removed when the test ends.
func newLab(t *testing.T, count int, interfaces ...nic) *lab {
	t.Helper()
	needLab(t)
	prefix := os.Getenv(prefixVariable)
	if prefix == "" {
		prefix = fmt.Sprintf("hs%d", os.Getpid())
	}
	l := &lab{t: t, prefix: fmt.Sprintf("%s-%d", prefix, labs.Add(1)), stalls: watchStalls(t)}
	if output, err := exec.Command("ip", "netns", "add", l.switchName()).CombinedOutput(); err != nil {
		testenv.Unavailable(t, "cannot create a network namespace: %s", output)
	}
	t.Cleanup(func() { l.ip("netns", "del", l.switchName()) })
	// The second bridge is for the hosts on the other side of a split.
	l.batch(l.switchName(), "link set lo up",
		"link add main type bridge", "link set main up",
		"link add other type bridge", "link set other up")
	for range count {
		l.add(interfaces)
	}
	return l
}

func (l *lab) switchName() string { return l.prefix + "-switch" }

// add creates the next host.
func (l *lab) add(interfaces []nic) {
	number := len(l.hosts) + 1
	h := l.newHost(fmt.Sprintf("n%d", number))
	var onSwitch, onHost []string
	for i, n := range interfaces {
		device, port := fmt.Sprintf("eth%d", i), fmt.Sprintf("p%d-%d", number, i)
		onSwitch = append(onSwitch, "link add "+port+" type veth peer name "+device+" netns "+h.namespace, "link set "+port+" up")
		onHost = append(onHost, "link set "+device+" up")
		if n.onLAN {
			h.port = port
			onSwitch = append(onSwitch, "link set "+port+" master main")
		}
		for _, pattern := range n.addresses {
			address := strings.Replace(pattern, "%", fmt.Sprint(number), 1)
			onHost = append(onHost, "addr add "+address+" dev "+device+" nodad")
			if n.onLAN {
				h.addresses = append(h.addresses, netip.MustParsePrefix(address).Addr())
			}
		}
	}
	l.batch(l.switchName(), onSwitch...)
	h.ip(onHost...)
	l.hosts = append(l.hosts, h)
}

// newHost creates a host without a connection.
func (l *lab) newHost(name string) *host {
	h := &host{lab: l, name: name, namespace: l.prefix + "-" + name, ownNames: []netip.Addr{netip.MustParseAddr("127.0.1.1")}}
	// The path of a socket has at most 107 bytes, so the folder needs a short name.
	dir, err := os.MkdirTemp("", "hearsay-host")
	if err != nil {
		l.t.Fatal(err)
	}
	h.dir = dir
	l.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	for _, folder := range []string{"etc/hearsay", "run", "var/lib"} {
		if err := os.MkdirAll(filepath.Join(dir, folder), 0o755); err != nil {
			l.t.Fatal(err)
		}
	}
	l.ip("netns", "add", h.namespace)
	l.t.Cleanup(func() { l.ip("netns", "del", h.namespace) })
	h.ip("link set lo up")
	return h
}

// writeNames writes the host's /etc/hosts. The names of the other hosts are in it, too,
// because the lab has no DNS server.
func (h *host) writeNames() {
	h.lab.t.Helper()
	text := "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n"
	for _, address := range h.ownNames {
		text += fmt.Sprintf("%s %s\n", address, h.name)
	}
	for _, other := range h.lab.hosts {
		for _, address := range other.addresses {
			if other != h {
				text += fmt.Sprintf("%s %s\n", address, other.name)
			}
		}
	}
	for _, address := range h.lab.service {
		text += fmt.Sprintf("%s hearsay\n", address)
	}
	h.write("etc/hosts", text, 0o644)
}

// write replaces a file of the host, such as etc/hosts.
func (h *host) write(name, content string, mode os.FileMode) {
	h.lab.t.Helper()
	file := filepath.Join(h.dir, name)
	if err := os.WriteFile(file+".new", []byte(content), mode); err != nil {
		h.lab.t.Fatal(err)
	}
	if err := os.Rename(file+".new", file); err != nil { // agents read it at the same time
		h.lab.t.Fatal(err)
	}
}

// copyKeys copies the file keys of the first host, from "hearsay keygen -file keys", to a file of
// each host.
func (l *lab) copyKeys(name string) {
	l.t.Helper()
	keys, err := os.ReadFile(filepath.Join(l.hosts[0].dir, "keys"))
	if err != nil {
		l.t.Fatal(err)
	}
	for _, h := range l.hosts {
		h.write(name, string(keys), 0o600)
	}
}

// addUser creates a user with the ID 1000, who owns a file and folders of the host.
func (h *host) addUser(name, file string, folders ...string) {
	h.lab.t.Helper()
	h.write("etc/passwd", name+":x:1000:1000::/:/usr/sbin/nologin\n", 0o644)
	for _, folder := range folders {
		if err := os.Mkdir(filepath.Join(h.dir, folder), 0o755); err != nil {
			h.lab.t.Fatal(err)
		}
	}
	for _, owned := range append(folders, file) {
		if err := os.Chown(filepath.Join(h.dir, owned), 1000, 1000); err != nil {
			h.lab.t.Fatal(err)
		}
	}
}

// boot is the shell script that runs a command on a host. Its arguments are the folder and
// the name of the host, the folder of the command hearsay, and the command.
const boot = `
for folder in etc run var/lib; do mount --bind "$1/$folder" "/$folder"; done
mount --bind "$3" /usr/local/bin
echo "$2" >/proc/sys/kernel/hostname
shift 3
exec "$@"`

// command returns a command that runs on the host. Its process ID is that of the command.
func (h *host) command(args ...string) *exec.Cmd {
	start := []string{"netns", "exec", h.namespace, "unshare", "--uts", "sh", "-ec", boot, "sh", h.dir, h.name, programs}
	c := exec.Command("ip", append(start, args...)...)
	c.Dir = h.dir
	return c
}

// run runs a command, such as "hearsay status", and returns its output. The command may
// fail: then the output has the reason.
func (h *host) run(command string) string {
	output, _ := h.command(strings.Fields(command)...).CombinedOutput()
	return string(output)
}

// ip runs the command ip.
func (l *lab) ip(args ...string) {
	l.t.Helper()
	if output, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		l.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, output)
	}
}

// ip runs ip commands on the host.
func (h *host) ip(commands ...string) {
	h.lab.t.Helper()
	h.lab.batch(h.namespace, commands...)
}

// batch runs several ip commands in a namespace.
func (l *lab) batch(namespace string, commands ...string) {
	l.t.Helper()
	command := exec.Command("ip", "-netns", namespace, "-batch", "-")
	command.Stdin = strings.NewReader(strings.Join(commands, "\n"))
	if output, err := command.CombinedOutput(); err != nil {
		l.t.Fatalf("ip in %s: %v: %s%s", namespace, err, output, strings.Join(commands, "; "))
	}
}

// container creates a container of Docker on the host. Docker publishes one port of the
// container at the host's address. The containers of all hosts have the same address.
func (h *host) container(port uint16) *host {
	h.lab.t.Helper()
	c := h.lab.newHost(h.name + "-app")
	c.addresses, c.ownNames = h.addresses, []netip.Addr{netip.MustParseAddr("172.17.0.2")}
	h.ip("link add docker0 type bridge", "addr add 172.17.0.1/16 dev docker0", "link set docker0 up",
		"link add veth0 type veth peer name eth0 netns "+c.namespace, "link set veth0 master docker0 up")
	c.ip("addr add 172.17.0.2/16 dev eth0", "link set eth0 up", "route add default via 172.17.0.1")
	h.iptables(fmt.Sprintf("-t nat -A PREROUTING -i eth0 -p udp --dport %d -j DNAT --to-destination 172.17.0.2", port),
		fmt.Sprintf("-t nat -A PREROUTING -i eth0 -p tcp --dport %d -j DNAT --to-destination 172.17.0.2", port),
		"-t nat -A POSTROUTING -s 172.17.0.0/16 -o eth0 -j MASQUERADE")
	h.setKernel("net/ipv4/ip_forward", 1)
	return c
}

// try runs a command in the host's network. The error contains its output.
func (h *host) try(command ...string) error {
	output, err := exec.Command("ip", append([]string{"netns", "exec", h.namespace}, command...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, strings.TrimSpace(string(output)))
	}
	return nil
}

// must runs a command in the host's network, and fails the test if it fails.
func (h *host) must(command ...string) {
	h.lab.t.Helper()
	if err := h.try(command...); err != nil {
		h.lab.t.Fatal(err)
	}
}

// setKernel changes a setting of the kernel for the host's network.
func (h *host) setKernel(name string, value int) {
	h.lab.t.Helper()
	h.must("sh", "-c", fmt.Sprintf("echo %d >/proc/sys/%s", value, name))
}

// without returns all elements except one.
func without[T any](all []T, index int) []T {
	return slices.Delete(slices.Clone(all), index, index+1)
}
