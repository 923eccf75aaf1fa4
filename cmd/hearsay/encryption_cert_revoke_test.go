package main

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/system/crl"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

// The shell blocks of the page about keys, after the one that installs a file.
const (
	blockIssue = iota + 1
	blockPrepare
	blockRevoke
	blockForget
	blockOpenSSL
)

// revocationWard has three agents that are prepared as that page says.
type revocationWard struct {
	*ward
	page    manual.Page
	network string
	agents  map[int]*running
}

func newRevocationWard(w *ward, network string) *revocationWard {
	r := &revocationWard{w, manual.ReadPage(w.T, "docs/operate/keys.md"), network, map[int]*running{}}
	w.Chdir(w.TempDir())
	w.host.Start = r.startNode
	r.run(r.block(blockIssue))
	r.run(r.block(blockPrepare))
	r.install(1, 2, 3)
	r.restart(1, 2, 3)
	r.want("", "", 1, 3)
	return r
}

func (r *revocationWard) block(i int) string { return r.page.BlocksIn("sh")[i].Code }

// run runs lines of hearsay on n1, and returns the last output.
func (r *revocationWard) run(lines string) (out string) {
	r.Helper()
	r.Setenv(adminVariable, r.admins[1])
	for line := range strings.Lines(lines) {
		code, printed, errs := r.host.invoke(r.T, strings.Fields(line)[1:]...)
		if code != exitDone {
			r.Fatalf("%s: exit code %d\n%s%s", line, code, printed, errs)
		}
		out = printed
	}
	return out
}

func (r *revocationWard) install(hosts ...int) {
	list, err := os.ReadFile("certs/ca.crl")
	r.must(err)
	for _, i := range hosts {
		r.must(safefile.Replace(fmt.Sprintf("n%d.ca.crl", i), list))
	}
}

// restart kills the agents if they run, and starts them.
func (r *revocationWard) restart(hosts ...int) {
	const base = "cluster: prod\ntransport: %s\nseeds: ['10.0.0.1:7946', '10.0.0.2:7946']\nquic.listen: '%v'\n" +
		"quic.ca_file: certs/ca.pem\nquic.cert_file: certs/{node_id}.pem\nquic.key_file: certs/{node_id}.key\n"
	for _, i := range hosts {
		if r.agents[i] != nil {
			r.agents[i].kill(r.T)
		}
		id := fmt.Sprint("n", i)
		printed := strings.NewReplacer("/var/lib/hearsay", id, "/etc/hearsay/", id+".").Replace(r.page.BlocksIn("yaml")[0].Code)
		r.must(os.WriteFile(id+".yaml", []byte(fmt.Sprintf(base, r.network, addressOf(i))+printed), 0o600))
		r.agents[i] = r.host.begin(r.T, "agent", "-id", id, "-config", id+".yaml", "-log", "json", "-admin", anyPort)
		r.admins[i] = awaitAgent(r.T, r.agents[i]).address
	}
	r.pass(30 * time.Second)
}

// startNode gives a node sockets that follow the ward's rule for losses.
func (r *revocationWard) startNode(ctx context.Context, cfg gossip.Config) (*gossip.Node, error) {
	switch c := cfg.Transport.(type) {
	case quic.Config:
		c.Conn, c.Listen = r.socket(c.Listen), netip.AddrPort{}
		cfg.Transport = c
	case tcp.Config:
		listener, err := testnode.Network(r.T).Listen(c.Listen)
		if err != nil {
			return nil, err
		}
		dial := testnode.Network(r.T).DialFrom(c.Listen.Addr())
		c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			return wardConn{conn, r.ward}, err
		}
		c.Listener, c.Listen = listener, netip.AddrPort{}
		cfg.Transport = c
	}
	cfg.Seed = testnode.Seed(r.T)
	return gossip.Start(ctx, cfg)
}

// wardConn breaks when its ward would lose a datagram.
type wardConn struct {
	net.Conn
	ward *ward
}

func (c wardConn) Write(data []byte) (int, error) {
	hostOf := func(a net.Addr) int { return int(a.(*net.TCPAddr).IP.To16()[15]) }
	c.ward.mu.Lock()
	isLost := c.ward.isLost != nil && c.ward.isLost(hostOf(c.LocalAddr()), hostOf(c.RemoteAddr()), len(data))
	c.ward.mu.Unlock()
	if isLost {
		_ = c.Close()
	}
	return c.Conn.Write(data)
}

// wantOut fails unless n3 is shut out, and knows why.
func (r *revocationWard) wantOut() {
	r.Helper()
	for _, i := range []int{1, 2} {
		keys := r.run("hearsay keys -admin " + r.admins[i])
		if strings.Contains(keys, "n3") {
			r.Errorf("n%d has a connection to n3:\n%s", i, keys)
		}
	}
	_, text := r.doctor(3)
	requireAll(r.T, text, "this node's certificate is revoked")
}

func TestHostIsShutOutAsTheManualSays(t *testing.T) {
	testenv.Slow(t)
	for _, network := range []string{"quic", "tcp"} {
		inWard(t, network, func(w *ward) {
			r := newRevocationWard(w, network)
			r.run(r.block(blockRevoke))
			r.install(1)
			r.pass(90 * time.Second)
			r.want("peer_refused[n3] settings_differ[n1]", "install the newest list on all hosts", 1)

			r.lose(between(1, 2)) // n2 gets the list while it reaches only n3
			r.install(2)
			r.pass(90 * time.Second)
			r.lose(nil)
			r.pass(2 * time.Minute)
			r.wantOut()
			r.want("peer_refused[n3]", "its certificate is revoked; to remove it from the member list: hearsay forget n3", 1, 2)
			r.run(r.block(blockForget))
			r.pass(5 * time.Second)
			r.want("", "", 1, 2)

			r.must(os.WriteFile("n1.ca.crl", []byte("damaged"), 0o600))
			r.must(os.Remove("n2.ca.crl"))
			r.restart(1, 2, 3)
			r.wantOut()
			r.want("reload_failed[n1] reload_failed[n2]", "stay in force", 1)

			r.install(1, 2, 3)
			r.run("hearsay cert node -cluster prod -dir certs -id n3 -force")
			r.pass(3 * time.Minute)
			requireAll(r.T, r.run("hearsay doctor"), "3 members")
		})
	}
}

func TestHostWithANewCertificateIsNotCalledRevoked(t *testing.T) {
	testenv.Slow(t)
	for _, network := range []string{"quic", "tcp"} {
		inWard(t, network, func(w *ward) {
			r := newRevocationWard(w, network)
			r.run(r.block(blockRevoke))
			r.install(1, 2, 3)
			r.pass(2 * time.Minute)
			r.run("hearsay cert node -cluster prod -dir certs -id n3 -force")
			for !strings.Contains(r.run("hearsay keys -admin "+r.admins[1]), "n3") {
				r.pass(time.Second)
			}
			for i := 1; i <= 3; i += 2 {
				if _, text := r.doctor(i); strings.Contains(text, "is revoked") {
					r.Errorf("n%d finds:%s", i, text)
				}
			}
		})
	}
}

func TestListOfOpenSSLShutsAConnectedHostOut(t *testing.T) {
	testenv.Long(t)
	_, err := exec.LookPath("openssl")
	if err != nil {
		testenv.Unavailable(t, "openssl is not installed")
	}
	const (
		settings = "[ca]\ndefault_ca=own\n[own]\ndatabase=index\ncertificate=certs/ca.pem\nprivate_key=certs/ca.key\ndefault_md=sha256\ndefault_crl_days=30\n"
		toDER    = "openssl crl -in certs/ca.crl -outform DER -out der; mv der certs/ca.crl"
	)
	for name, format := range map[string]struct{ setting, conversion string }{
		"version 1 PEM": {}, "version 1 DER": {"", toDER}, "version 2 PEM": {"crlnumber=number\n", ""}, "version 2 DER": {"crlnumber=number\n", toDER},
	} {
		for _, network := range []string{"quic", "tcp"} {
			inWard(t, network+" "+name, func(w *ward) {
				r := newRevocationWard(w, network)
				r.must(os.WriteFile("ca.cnf", []byte(settings+format.setting), 0o600))
				script := "touch index; echo 01 >number\n" + r.block(blockOpenSSL) + format.conversion
				r.must(process.StartIn(r.T, "openssl", exec.Command("sh", "-ec", script)).Wait())
				r.install(1, 2)
				r.pass(90 * time.Second)
				r.wantOut()
				r.run(r.block(blockForget))
				r.must(os.Remove("n1.ca.crl"))
				r.restart(1)
				r.wantOut()
			})
		}
	}
}

func TestCertRevokeLosesNoCertificate(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		for _, step := range []struct{ line, want string }{
			{"ca", "wrote"},
			{"node -id a -id eu/b", "wrote"},
			{"node -id a -force", "wrote"},
			{"node -id a -force", "wrote"},
			{"revoke -id eu/b -id typo", `for node "typo"`},
			{"revoke -cert ca.pem", "no node certificate"},
			{"revoke -id a", "revoked certificates: 3"},
			{"revoke -cert a.pem -id eu/b", "revoked certificates: 4"},
			{"revoke", "revoked certificates: 4"},
			{"ca -force", "wrote"},
			{"revoke", "not the list of this CA"},
		} {
			_, out, errs := h.invoke(t, strings.Fields("cert "+step.line+" -cluster prod")...)
			requireAll(t, out+errs, step.want)
		}
	})
}

func TestQuarantinedHostStaysOutAfterARestart(t *testing.T) {
	inWard(t, "udp", func(w *ward) {
		file := filepath.Join(w.TempDir(), "state")
		withFile := func(c *gossip.Config) { c.StateFile = file }
		w.start(1, w.udp(1), withFile)
		w.start(2, w.udp(2))
		w.pass(10 * time.Second)
		for i, wantsWarning := range map[int]bool{1: false, 2: true} {
			_, _, errs := w.host.invoke(w.T, "quarantine", "-id", "n3", "-for", "1h", "-admin", w.admins[i])
			if strings.Contains(errs, diagnosis.UnsavedQuarantine) != wantsWarning {
				w.Errorf("n%d warns %q", i, errs)
			}
		}
		_ = w.nodes[1].Close()
		socket := w.udp(1) // requests to join wait there for the start
		w.start(3, w.udp(3))
		w.pass(time.Second)
		w.start(1, socket, withFile)
		w.pass(30 * time.Second)
		if w.nodes[3].Joined() || w.nodes[1].View().Len() != 2 {
			w.Errorf("n3 has joined: %v; n1 has %d members", w.nodes[3].Joined(), w.nodes[1].View().Len())
		}
	})
}

func TestFirstStartWithoutTheListNamesTheSetting(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		h.mustRun(t, "cert", "ca", "-cluster", "hearsay")
		h.mustRun(t, "cert", "node", "-cluster", "hearsay", "-id", "a")
		const line = "agent -check -id a -set transport=NET -set NET.listen=127.0.0.1:7946 " +
			"-set NET.ca_file=ca.pem -set NET.cert_file=a.pem -set NET.key_file=a.key -set NET.crl_file=ca.crl -admin " + anyPort
		for _, network := range []string{"quic", "tcp"} {
			_, _, errs := h.invoke(t, strings.Fields(strings.ReplaceAll(line, "NET", network))...)
			requireAll(t, errs, network+".crl_file ca.crl", "hearsay cert revoke")
		}
	})
}

func TestRestOfAPairDoesNotBlameItsFirewall(t *testing.T) {
	testenv.Slow(t)
	inWard(t, "tcp", func(w *ward) {
		r := newRevocationWard(w, "tcp")
		r.run("hearsay leave -admin " + r.admins[2])
		r.run(r.block(blockRevoke))
		r.install(1)
		r.pass(90 * time.Second)
		_, text := r.doctor(1)
		requireAll(r.T, text, "follow the finding peer_refused", "its certificate is revoked")
		r.paste(text, "forget", 1)
		r.pass(10 * time.Second)
		r.want("", "", 1)
	})
}

func TestListThatIsBegunAnewAdmitsNobody(t *testing.T) {
	t.Chdir(t.TempDir())
	inBubble(t, func(t *testing.T, h host) {
		h.mustRun(t, "cert", "ca", "-cluster", "prod")
		h.mustRun(t, "cert", "node", "-cluster", "prod", "-id", "a", "-id", "b")
		revoke := func(id string) *crl.List {
			time.Sleep(time.Second)
			h.mustRun(t, "cert", "revoke", "-cluster", "prod", "-id", id)
			content, _ := os.ReadFile("ca.crl") // Parse fails without it
			lists, err := crl.Parse(content)
			if err != nil {
				t.Fatal(err)
			}
			return lists[0]
		}
		lost := revoke("a")
		if err := os.Remove("ca.crl"); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if next := revoke("b"); next.Replaces(lost) || lost.Replaces(next) {
				t.Fatal("one list replaces the other, and lacks its certificate")
			}
		}
		if !revoke("a").Replaces(lost) {
			t.Error("the complete list does not replace the lost one")
		}
	})
}
