package udp

import (
	"bytes"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

var addressOf4 = netip.MustParseAddrPort("127.0.0.1:7946")

func TestConfigIsValidated(t *testing.T) {
	valid := Config{Listen: addressOf4, Insecure: true}
	tests := []struct {
		name    string
		change  func(*Config)
		mention string // empty: valid
	}{
		{"defaults", func(*Config) {}, ""},
		{"no address", func(c *Config) { c.Listen = netip.AddrPort{} }, "Listen"},
		{"multicast", func(c *Config) { c.Listen = netip.MustParseAddrPort("224.0.0.1:1") }, "Listen"},
		{"neither key nor plaintext", func(c *Config) { c.Insecure, c.Listen = false, netip.MustParseAddrPort("[::]:0") }, "hearsay keygen"},
		{"neither, on loopback", func(c *Config) { c.Insecure = false }, ""},
		{"a step without keys", func(c *Config) { c.Insecure, c.Plaintext = false, PlaintextSend }, "remove Plaintext"},
		{"plaintext with a key file", func(c *Config) { c.KeyFile = "keys" }, "Insecure"},
		{"plaintext with keys", func(c *Config) { c.Keys = keyringOf(NewKey()) }, "Insecure"},
		{"plaintext and a step of its removal", func(c *Config) { c.Plaintext = PlaintextSend }, "replace Insecure"},
		{"an unknown step", func(c *Config) { c.Plaintext = "allow" }, `Plaintext = "allow": give "send", "accept" or "refuse"`},
		{"a step with keys", func(c *Config) { c.Insecure, c.Keys, c.Plaintext = false, keyringOf(NewKey()), PlaintextAccept }, ""},
		{"two sources of keys", func(c *Config) { c.KeyFile, c.Keys = "keys", keyringOf(NewKey()) }, "KeyFile and Keys"},
		{"an empty ring", func(c *Config) { c.Insecure, c.Keys = false, new(Keyring) }, "NewKeyring"},
		{"keys", func(c *Config) { c.Insecure, c.Keys = false, keyringOf(NewKey()) }, ""},
		{"shortest reload", func(c *Config) { c.ReloadInterval = time.Second }, ""},
		{"short reload", func(c *Config) { c.ReloadInterval = time.Second - 1 }, "ReloadInterval"},
		{"long reload", func(c *Config) { c.ReloadInterval = 24*time.Hour + 1 }, "ReloadInterval"},
		{"few senders", func(c *Config) { c.Senders = 15 }, "Senders"},
		{"many senders", func(c *Config) { c.Senders = bounds.MaxUDPSenders + 1 }, "Senders"},
		{"negative rate", func(c *Config) { c.UnknownSourceRate = -1 }, "UnknownSourceRate"},
		{"high rate", func(c *Config) { c.UnknownSourceRate = bounds.MaxUDPUnknownSourceRate + 1 }, "UnknownSourceRate"},
		{"smallest datagram", func(c *Config) { c.MaxDatagramBytes = 512 }, ""},
		{"small datagram", func(c *Config) { c.MaxDatagramBytes = 511 }, "MaxDatagramBytes"},
		{"negative datagram", func(c *Config) { c.MaxDatagramBytes = -1 }, "MaxDatagramBytes"},
		{"largest datagram", func(c *Config) { c.MaxDatagramBytes = 1400 }, ""},
		{"large datagram", func(c *Config) { c.MaxDatagramBytes = 1401 }, "MaxDatagramBytes"},
		{"receives as much as it sends", func(c *Config) { c.ReceiveMaxBytes = 1160 }, ""},
		{"receives less than it sends", func(c *Config) { c.ReceiveMaxBytes = 1159 }, "ReceiveMaxBytes"},
		{"largest jumbo frames", func(c *Config) { c.JumboBytes = 8900 }, ""},
		{"too large jumbo frames", func(c *Config) { c.JumboBytes = 8901 }, "JumboBytes"},
		{"jumbo frames that fit one fragment", func(c *Config) { c.JumboBytes = 2319 }, "JumboBytes"},
		{"receives most", func(c *Config) { c.ReceiveMaxBytes = 9000 }, ""},
		{"receives too much", func(c *Config) { c.ReceiveMaxBytes = 9001 }, "ReceiveMaxBytes"},
		{"shortest queue", func(c *Config) { c.SendQueue = 1 }, ""},
		{"negative queue", func(c *Config) { c.SendQueue = -1 }, "SendQueue"},
		{"long queue", func(c *Config) { c.SendQueue = bounds.MaxUDPSendQueue + 1 }, "SendQueue"},
		{"negative slots", func(c *Config) { c.InboxSlots = -1 }, "InboxSlots"},
		{"many slots", func(c *Config) { c.InboxSlots = bounds.MaxInboxSlots + 1 }, "InboxSlots"},
		{"small read buffer", func(c *Config) { c.ReadBufferBytes = bounds.MinUDPBufferBytes - 1 }, "ReadBufferBytes"},
		{"large read buffer", func(c *Config) { c.ReadBufferBytes = bounds.MaxUDPBufferBytes + 1 }, "ReadBufferBytes"},
		{"small write buffer", func(c *Config) { c.WriteBufferBytes = bounds.MinUDPBufferBytes - 1 }, "WriteBufferBytes"},
		{"large write buffer", func(c *Config) { c.WriteBufferBytes = bounds.MaxUDPBufferBytes + 1 }, "WriteBufferBytes"},
		{"filter", func(c *Config) { c.Filter.Deny = []netip.Prefix{{}} }, "Filter: Deny[0]"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			config := valid
			test.change(&config)
			err := config.Validate()
			if test.mention == "" && err != nil || test.mention != "" && (err == nil || !strings.Contains(err.Error(), test.mention)) {
				t.Errorf("error %v, want one about %q", err, test.mention)
			}
		})
	}
}

func TestOpenWithoutKeyFails(t *testing.T) {
	opened, err := Config{Listen: netip.MustParseAddrPort("0.0.0.0:0")}.Open(transporttest.LocalNode("a"))
	if !errors.Is(err, ErrNoKey) {
		t.Fatalf("Open: %v, %v; want ErrNoKey", opened, err)
	}
}

func TestOpenReportsEveryError(t *testing.T) {
	_, err := Config{SendQueue: -1}.Open(transport.LocalNode{NodeID: "a"})
	if err == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{"Listen", "Insecure", "SendQueue", "Cluster"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error %q does not contain %q", err, want)
		}
	}
}

func TestErrorForUsedPortNamesRemedy(t *testing.T) {
	testenv.Kernel(t)
	first := openLoopback(t, "a", nil)
	_, err := Config{Listen: first.Info().LocalAddr, Insecure: true}.Open(transporttest.LocalNode("b"))
	if err == nil || !socket.IsAddressInUse(err) {
		t.Fatalf("error %v, want EADDRINUSE", err)
	}
	for _, want := range []string{"Listen", first.Info().LocalAddr.String(), "choose another port"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error %q does not contain %q", err, want)
		}
	}
}

func TestErrorForAddressOfAnotherHostNamesRemedy(t *testing.T) {
	testenv.Kernel(t)
	_, err := Config{Listen: netip.MustParseAddrPort("192.0.2.1:0"), Insecure: true}.Open(transporttest.LocalNode("a"))
	if !errors.Is(err, syscall.EADDRNOTAVAIL) || !strings.Contains(err.Error(), "give one of its addresses") {
		t.Errorf("error %v, want EADDRNOTAVAIL and the remedy", err)
	}
}

func TestOpenWarnsAboutPlaintextFromOtherHosts(t *testing.T) {
	testenv.Kernel(t)
	for address, want := range map[string]int{"127.0.0.1:0": 0, "0.0.0.0:0": 1} {
		log := openWithLog(t, address)
		if strings.Count(log, "plaintext") != want {
			t.Errorf("%s: want %d warnings about plaintext:\n%s", address, want, log)
		}
		if strings.Contains(log, "ReadBufferBytes") {
			t.Errorf("a warning about a buffer size that every system grants:\n%s", log)
		}
	}
}

// openWithLog opens a transport without a key, and with buffers of unusual size. It returns the
// warnings.
func openWithLog(t *testing.T, address string) string {
	t.Helper()
	var log bytes.Buffer
	local := transporttest.LocalNode("a")
	local.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	opened, err := Config{
		Listen: netip.MustParseAddrPort(address), Insecure: true,
		ReadBufferBytes: 64 << 10, WriteBufferBytes: bounds.MaxUDPBufferBytes,
	}.Open(local)
	if err != nil {
		t.Fatal(err)
	}
	if err := opened.Close(); err != nil {
		t.Error(err)
	}
	return log.String()
}

func TestOpenWarnsIfBufferIsNotGranted(t *testing.T) {
	testenv.Kernel(t)
	conn := listen(t)
	var log bytes.Buffer
	config := Config{ReadBufferBytes: 64 << 10, WriteBufferBytes: bounds.MaxUDPBufferBytes}
	config.setBuffers(conn, slog.New(slog.NewTextHandler(&log, nil)))
	granted, err := socket.SetBuffer(conn, socket.WriteBuffer, config.WriteBufferBytes)
	hasWarned := strings.Contains(log.String(), "WriteBufferBytes")
	if isGranted := err == nil && granted >= config.WriteBufferBytes; isGranted == hasWarned {
		t.Errorf("%d of %d bytes granted (%v), warning: %v\n%s", granted, config.WriteBufferBytes, err, hasWarned, &log)
	}
}
