package largest

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/discovery"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

var childFlag = flag.String("input", "", "read the input with this name in the present process")

// input is a file or a message of the largest size.
type input struct {
	name string
	size int
	// content has the greatest effect that is known for its size.
	content func(size int) []byte
	// read reads the file in the same way as a node or a command. It returns an error if it is too
	// large, and may return another one.
	read func(file string) error
	// maxTime and maxMemory (MiB) are several times the documented values.
	maxTime   time.Duration
	maxMemory int
}

// repeat returns a text of almost size bytes: a beginning, and as many parts as fit.
func repeat(begin, part string) func(int) []byte {
	return func(size int) []byte {
		return append([]byte(begin), bytes.Repeat([]byte(part), (size-len(begin))/len(part))...)
	}
}

// numbered is repeat for parts that differ in a number.
func numbered(begin, format string) func(int) []byte {
	return func(size int) []byte {
		text := []byte(begin)
		for i := 0; ; i++ {
			part := fmt.Sprintf(format, i)
			if len(text)+len(part) > size {
				return text
			}
			text = append(text, part...)
		}
	}
}

func load(file string) error { _, err := config.Load(file, nil, nil); return err }

func start(cfg hearsay.Config) error {
	cfg.NodeID, cfg.Cluster = "a", "test"
	node, err := hearsay.Start(context.Background(), cfg)
	if err != nil {
		return err
	}
	return node.Close()
}

// socket returns a socket in a network of its own.
func socket() net.PacketConn {
	conn, err := new(memnet.Network).ListenPacket(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		panic(err)
	}
	return conn
}

var inputs = []input{
	{"configuration, a list", 1 << 20, repeat("seeds: [", "1,"), load, 10 * time.Second, 600},
	{"configuration, unknown settings", 1 << 20, numbered("", "a%d:\n"), load, 60 * time.Second, 600},
	{"key file", 64 << 10, repeat("", "x\n"), func(file string) error { _, err := udp.ReadKeyFile(file); return err }, 10 * time.Second, 100},
	{"certificate authorities", 1 << 20, authorities, readAuthorities, 10 * time.Second, 200},
	{"state file", 256 << 10, repeat(`{"version":1,"cluster":"test","node_id":"a","peers":["192.0.2.1:7"`, `,"192.0.2.1:7"`), func(file string) error {
		var log strings.Builder
		err := start(hearsay.Config{StateFile: file, Transport: udp.Config{Conn: socket(), Insecure: true}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if strings.Contains(log.String(), "renamed_to") {
			err = errors.Join(err, errors.New(log.String()))
		}
		return err
	}, 10 * time.Second, 100},
	{"seeds file", 1 << 20, seeds, func(file string) error {
		_, err := discovery.File{Path: file}.Resolve(context.Background())
		return err
	}, 10 * time.Second, 200},
	{"request to the admin API", admin.MaxBodyBytes, request, administer("/v1/forget"), 10 * time.Second, 100},
	{"call through the admin API", admin.MaxCallBodyBytes, call, administer("/v1/call"), 10 * time.Second, 300},
	{"writes of cluster state through the admin API", admin.MaxKVBodyBytes, writes, administer("/v1/kv"), 10 * time.Second, 300},
	{"UDP datagram, `udp.receive_max_bytes` at most", bounds.MaxUDPReceiveBytes, envelope, deliver(bounds.MaxUDPReceiveBytes), 10 * time.Second, 100},
	{"QUIC envelope, `quic.max_envelope_bytes` by default", quic.DefaultMaxEnvelopeBytes, envelope, deliver(quic.DefaultMaxEnvelopeBytes), 10 * time.Second, 100},
	{"QUIC envelope, `quic.max_envelope_bytes` at most", bounds.MaxQUICEnvelopeBytes, envelope, deliver(bounds.MaxQUICEnvelopeBytes), 30 * time.Second, 1500},
}

// seeds returns a list of different addresses.
func seeds(size int) []byte {
	var text []byte
	for address := netip.MustParseAddr("10.0.0.1"); ; address = address.Next() {
		line := address.String() + ":1\n"
		if len(text)+len(line) > size {
			return text
		}
		text = append(text, line...)
	}
}

// envelope returns a message that takes almost as much memory as the decoder allows.
func envelope(size int) []byte {
	// The decoder allows 16 times the encoded size. Empty elements take 2 bytes, so the rest is padding.
	const charged = unsafe.Sizeof(hearsayv1.Accusation{}) - unsafe.Sizeof(wire.Unknown{}) + unsafe.Sizeof([]byte{})
	e := hearsayv1.Envelope{Sender: 1, Accusations: make([]hearsayv1.Accusation, size*15/int(charged))}
	e.Token = make([]byte, size-e.Size()-6)
	return e.AppendTo(nil)
}

// request returns the body of a request about a member.
func request(size int) []byte {
	const begin, end = `{"id":"`, `"}`
	return []byte(begin + strings.Repeat("a", size-len(begin+end)) + end)
}

// call returns the body of a call to as many unknown members as possible. Each has an answer.
func call(size int) []byte {
	const end = "]}"
	body := numbered(`{"method":"m","members":["x"`, `,"%x"`)(size - len(end))
	return append(append(body, bytes.Repeat([]byte(" "), size-len(body)-len(end))...), end...)
}

// writes returns a body with as many writes as an update admits, which are padded with spaces.
func writes(size int) []byte {
	const count, end = 40_000, "]}"
	body := []byte(`{"writes":[{"remove":"k"}`)
	for i := range count {
		body = fmt.Appendf(body, `,{"add":"%x",%*s"amount":1}`, i, size/count-30, "")
	}
	return append(append(body, bytes.Repeat([]byte(" "), size-len(body)-len(end))...), end...)
}

// administer returns a function that sends a request to an endpoint of a node.
func administer(path string) func(string) error {
	return func(file string) error { return postFile(path, file) }
}

func postFile(path, file string) error {
	body, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	node, err := hearsay.Start(context.Background(), hearsay.Config{NodeID: "a", Cluster: "test", Transport: udp.Config{Conn: socket(), Insecure: true}})
	if err != nil {
		return err
	}
	defer node.Close()
	var cfg admin.Config
	if path == "/v1/kv" {
		if cfg.ClusterState, err = clusterstate.Open(node, clusterstate.Config{}); err != nil {
			return err
		}
		if err := cfg.ClusterState.WaitLoaded(context.Background()); err != nil {
			return err
		}
	}
	answer, post := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, path, bytes.NewReader(body))
	post.Header.Set("Content-Type", "application/json")
	admin.Handler(node, cfg).ServeHTTP(answer, post)
	if answer.Code == http.StatusRequestEntityTooLarge {
		return errors.New("it is larger than the limit")
	}
	return nil // the member does not exist
}

// deliver returns a function that receives a message like a transport with a limit.
func deliver(limit int) func(string) error {
	return func(file string) error {
		payload, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		inbox, err := transport.NewInbox(transport.InboxConfig{MaxEnvelopeBytes: limit})
		if err != nil {
			return err
		}
		if inbox.Deliver(transport.Inbound{}, payload) {
			return nil
		}
		if inbox.Stats().Dropped[transport.DropOversize] > 0 {
			return errors.New("it is larger than the limit")
		}
		return errors.New("the envelope is not valid")
	}
}

// authorities returns certificates of different authorities.
func authorities(size int) []byte {
	var text []byte
	for {
		authority, err := devca.New("test", devca.Options{})
		if err != nil {
			panic(err)
		}
		certificate := authority.Pair.CertPEM()
		if len(text)+len(certificate) > size {
			return text
		}
		text = append(text, certificate...)
	}
}

// readAuthorities starts a node that trusts the authorities in a file, and its own.
func readAuthorities(file string) error {
	dir := filepath.Dir(file)
	authority, err := devca.New("test", devca.Options{})
	if err != nil {
		return err
	}
	pair, err := authority.Issue("a", devca.Options{})
	if err := errors.Join(err, pair.Write(dir, true)); err != nil {
		return err
	}
	return start(hearsay.Config{Transport: quic.Config{Conn: socket(), CertFile: pair.CertFile(dir), KeyFile: pair.KeyFile(dir), CAFile: file}})
}

// write returns a file with the input.
func (in input) write(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(file, in.content(in.size), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestLargerInputsAreRefused(t *testing.T) {
	for _, in := range inputs {
		t.Run(in.name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				file := in.write(t)
				if err := os.Truncate(file, int64(in.size)+1); err != nil {
					t.Fatal(err)
				}
				if err := in.read(file); err == nil || !strings.Contains(err.Error(), "larger than") {
					t.Errorf("a larger file: %v", err)
				}
			})
		})
	}
}

// TestLargestInputs reads each input in a process of its own, with a limit on the memory. Its times
// are those of the CPU. "make measure NAME=largest" prints its log.
func TestLargestInputs(t *testing.T) {
	testenv.Long(t)
	if runtime.GOOS != "linux" {
		testenv.NotApplicable(t, "the memory is measured in /proc")
	}
	for _, in := range inputs {
		t.Run(in.name, func(t *testing.T) {
			file := in.write(t)
			child := exec.Command(os.Args[0], "-test.run=^TestReadInput$", "-test.v", "-input="+in.name)
			child.Env = append(os.Environ(), "GOMEMLIMIT=64MiB", "INPUT_FILE="+file)
			output, err := child.CombinedOutput()
			_, result, _ := strings.Cut(string(output), "result: ")
			var elapsed time.Duration
			var milliseconds, memory int
			if n, _ := fmt.Sscanf(result, "%d ms, %d MiB", &milliseconds, &memory); err != nil || n != 2 {
				t.Fatalf("%v\n%s", err, output)
			}
			elapsed = time.Duration(milliseconds) * time.Millisecond
			t.Logf("| %s | %d | %v | %d MiB |", in.name, in.size, elapsed, memory)
			if elapsed > in.maxTime || memory > in.maxMemory {
				t.Errorf("want at most %v and %d MiB", in.maxTime, in.maxMemory)
			}
		})
	}
}

// peak returns the greatest resident memory of this process in KiB. Unlike that of getrusage, it does
// not include the parent's before exec.
func peak(t *testing.T) int {
	status, err := os.ReadFile("/proc/self/status")
	_, text, _ := strings.Cut(string(status), "VmHWM:")
	var memory int
	if _, scanErr := fmt.Sscan(text, &memory); err != nil || scanErr != nil {
		t.Fatal(err, scanErr)
	}
	return memory
}

// TestReadInput runs in the process of one input.
func TestReadInput(t *testing.T) {
	testenv.Long(t)
	for _, in := range inputs {
		if in.name != *childFlag {
			continue
		}
		memory, cpu := peak(t), rusage.CPU()
		err := in.read(os.Getenv("INPUT_FILE"))
		cpu, memory = rusage.CPU()-cpu, peak(t)-memory
		if strings.Contains(in.name, "envelope") && err != nil {
			t.Error(err)
		}
		if err != nil && len(err.Error()) > 25_000 {
			t.Errorf("the error has %d bytes", len(err.Error()))
		}
		fmt.Printf("result: %d ms, %d MiB\n", cpu.Milliseconds(), memory>>10)
	}
}
