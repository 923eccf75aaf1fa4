package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

func TestRemedyForTCPWithASharedKeyWorksWhenPasted(t *testing.T) {
	const file, base = "etc/node.yaml", "cluster: shop\nudp: {key_file: keys}\ntcp:\n  listen: 127.0.0.1:0\n"
	remedy := regexp.MustCompile(`(?s)cannot use the shared key.*hearsay (cert ca .*)hearsay (cert node .*)Then add:(.*)Or, `)
	for name, test := range map[string]struct{ yaml, variable, flags string }{
		"file": {yaml: "transport: tcp\n"}, "environment": {variable: "tcp"}, "flag": {flags: "-set transport=tcp"},
	} {
		runInBubble(t, name, func(t *testing.T, h host) {
			t.Chdir(t.TempDir())
			t.Setenv("HEARSAY_TRANSPORT", test.variable)
			write := func(content string) {
				_ = os.Mkdir("etc", 0o700)
				if err := os.WriteFile(file, []byte(base+content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write(test.yaml)
			args := strings.Fields("agent -id a -log text -config " + file + " -admin " + anyPort + " " + test.flags)
			code, _, errs := h.invoke(t, args...)
			steps := remedy.FindStringSubmatch(errs)
			if code != daemon.ExitConfig || steps == nil {
				t.Fatalf("exit code %d, %s", code, errs)
			}
			for _, command := range steps[1:3] {
				if code, _, errs := h.invoke(t, strings.Fields(command)...); code != exitDone {
					t.Fatal(errs)
				}
			}
			switch name {
			case "file":
				write(test.yaml + steps[3])
			case "flag":
				args = append(args, strings.Fields(steps[3])...)
			default:
				for pair := range strings.FieldsSeq(steps[3]) {
					key, value, _ := strings.Cut(pair, "=")
					t.Setenv(key, value)
				}
			}
			h.begin(t, args...).await(t, "agent joined")
		})
	}
}

func TestCheckOfAnAgentOverTCP(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		const clash, files = " has the port of the TCP transport", "-set tcp.insecure=false -set quic.cert_file=a -set quic.key_file=b -set quic.ca_file=c"
		for _, test := range []struct {
			flags, want string
			code        int
		}{
			{"-strict -listen 127.0.0.1:7001", `tcp.listen +udp.listen +127.0.0.1:7001`, exitDone},
			{"-listen :7001 -set tcp.listen=7002", `-listen has no effect.*replace it with -set 'tcp.listen=\[::\]:7001'`, exitUsage},
			{"-key keys -listen :7001", "-key is for UDP", exitUsage},
			{"-insecure -set tcp.insecure=false", "(?s)hearsay cert ca.*-insecure is for UDP.*remove it", daemon.ExitConfig},
			{"-admin tcp://127.0.0.1:7946", "-admin tcp://127.0.0.1:7946" + clash, daemon.ExitConfig},
			{"-admin tcp://127.0.0.1:7946 -listen 127.0.0.2", "is valid", exitDone},
			{"-read-only tcp://127.0.0.1:7946", "-read-only .*" + clash, daemon.ExitConfig},
			{"-metrics :7946 -listen 127.0.0.2", "-metrics :7946" + clash, daemon.ExitConfig},
			{"-web 127.0.0.1:7946 -listen 127.0.0.1", "-web .*" + clash, daemon.ExitConfig},
			{"-dns 7946", "-dns .*" + clash, daemon.ExitConfig},
			{"-metrics :7946 -set transport=udp", "is valid", exitDone},
			{files, "agent: -set quic.cert_file a", daemon.ExitConfig},
			{files + " -set tcp.cert_file=d", "agent: -set tcp.cert_file d", daemon.ExitConfig},
		} {
			code, out, errs := h.invoke(t, strings.Fields("agent -check -id a -set transport=tcp -set tcp.insecure=true -admin "+anyPort+" "+test.flags)...)
			if code != test.code || !regexp.MustCompile(test.want).MatchString(out+errs) {
				t.Errorf("%s: exit code %d, want %d and %q in:\n%s%s", test.flags, code, test.code, test.want, errs, out)
			}
		}
	})
}

func TestOneFileServesAgentsOverEveryTransport(t *testing.T) {
	const file = `
listen: 127.0.0.1:7946
tls: {ca_file: ca.pem, cert_file: "{node_id}.pem", key_file: "{node_id}.key"}
udp: {key_file: keys}
transport: `
	for _, transport := range []string{"udp", "quic", "tcp"} {
		runInBubble(t, transport, func(t *testing.T, h host) {
			t.Chdir(t.TempDir())
			run := func(line string) string {
				code, out, errs := h.invoke(t, strings.Fields(line)...)
				if code != exitDone {
					t.Fatalf("%s: exit code %d, %s%s", line, code, errs, out)
				}
				return out + errs
			}
			run("keygen -file keys")
			run("cert ca -cluster hearsay")
			run("cert node -cluster hearsay -id a -id b -id ops")
			writeConfiguration(t, "node.yaml", file+transport)
			agent := "agent -config node.yaml -log json -admin " + anyPort
			if out := run(agent + " -id a -check -strict -key keys -listen 127.0.0.1:7947"); strings.Contains(out, "WARN") {
				t.Error(out)
			}
			t.Setenv(adminVariable, awaitAgent(t, h.begin(t, strings.Fields(agent+" -id a")...)).address)
			h.begin(t, strings.Fields(agent+" -id b -listen 127.0.0.1:7947 -join 127.0.0.1")...).await(t, "agent joined")
			requireAll(t, run("members -config node.yaml -id ops"), "2 live", transport+"/127.0.0.1:7947")

			// Errors and reloads name what the user wrote.
			writeConfiguration(t, "node.yaml", strings.Replace(file, "7946", "7948", 1)+transport)
			if _, out, errs := h.invoke(t, "reload"); !strings.Contains(out+errs, " listen") || strings.Contains(out+errs, ".listen") {
				t.Errorf("reload: %s%s", out, errs)
			}
			if transport != "udp" {
				h.requireFailure(t, daemon.ExitConfig, "tls.cert_file c.pem", strings.Fields(agent+" -id c -check")...)
				t.Setenv("HEARSAY_TLS_CA_FILE", "absent")
				h.requireFailure(t, daemon.ExitConfig, "HEARSAY_TLS_CA_FILE absent", strings.Fields(agent+" -id a -check")...)
			}
		})
	}
}

func TestCommandsOverTCP(t *testing.T) {
	const files = "{cert_file: 'DIR/{node_id}.pem', key_file: 'DIR/{node_id}.key', ca_file: 'DIR/ca.pem'}"
	for name, test := range map[string]struct{ section, observer, keys string }{
		"plaintext":     {"tcp: {insecure: true}", "", "it sends plaintext"},
		"certificates":  {"tcp: " + files, "-id ops -cert DIR/moved.pem -key DIR/moved.key", "identifies"},
		"files of QUIC": {"quic: " + files, "-id ops -cert DIR/moved.pem -key DIR/moved.key", "identifies"},
	} {
		runInBubble(t, name, func(t *testing.T, h host) {
			dir := t.TempDir()
			file := configure(t, "transport: tcp\ntcp.listen: 127.0.0.1:7946\n%s\n", strings.ReplaceAll(test.section, "DIR", dir))
			words := func(line string) []string {
				return strings.Fields(strings.NewReplacer("DIR", dir, "FILE", file).Replace(line))
			}
			line := func(line string) string {
				code, out, errs := h.invoke(t, words(line)...)
				if code != exitDone {
					t.Fatalf("%s: exit code %d, %s%s", line, code, errs, out)
				}
				return out
			}
			line("cert ca -cluster test -dir DIR")
			line("cert node -cluster test -dir DIR -id a -id b -id ops")
			for _, suffix := range []string{".pem", ".key"} {
				if err := os.Rename(dir+"/ops"+suffix, dir+"/moved"+suffix); err != nil {
					t.Fatal(err)
				}
			}
			agent := "agent -config FILE -log json -admin " + anyPort
			t.Setenv(adminVariable, awaitAgent(t, h.begin(t, words(agent+" -id a")...)).address)
			h.begin(t, words(agent+" -id b -set tcp.listen=127.0.0.1:7947 -join 127.0.0.1")...).await(t, "agent joined")

			requireAll(t, line("members -config FILE "+test.observer), "2 live, 0 gone", "tcp/127.0.0.1:7947")
			requireAll(t, line("doctor -config FILE "+test.observer), "nothing is wrong")
			h.begin(t, words("watch -config FILE "+test.observer)...).await(t, `\bb\b`)
			requireAll(t, line("keys"), test.keys)
			requireAll(t, line("status -metrics"), `hearsay_transport_sent_bytes_total{network="tcp"}`)
			if test.observer != "" {
				plain := configure(t, "transport: tcp\ntcp: {insecure: true, listen: '127.0.0.1:7946'}\n")
				h.requireFailure(t, exitFailure, "the peer speaks TLS, and this node plaintext", "members", "-config", plain)
				h.requireFailure(t, exitUsage, "its own certificate", words("members -config FILE")...)
				h.requireFailure(t, exitFailure, "hearsay cert node", words("members -config FILE -id ops")...)
			}
		})
	}
}
