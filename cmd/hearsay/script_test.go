package main

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// TestScripts runs the scripts in testdata. They test the help, the exit codes and the
// errors of all commands. Besides the commands of package testscript, a script can use:
//
//	hearsay ARGS...             runs a command, which must succeed
//	fails CODE TEXT ARGS...     runs a command, which must fail with an exit code and print
//	                            an error that matches TEXT, and nothing else
//
// HEARSAY_ADMIN is the address of a socket for the script. At $silent, a socket receives
// UDP and a listener accepts TCP, and neither answers. $hung is a timeout that does not end.
func TestScripts(t *testing.T) {
	testenv.Long(t)
	testscript.Run(t, testscript.Params{
		Dir:                "testdata",
		Setup:              setUp,
		Cmds:               map[string]func(*testscript.TestScript, bool, []string){"fails": fails},
		RequireUniqueNames: true,
	})
}

func setUp(env *testscript.Env) error {
	folder, err := os.MkdirTemp("", "hearsay") // the path of a socket must be short
	if err != nil {
		return err
	}
	env.Defer(func() { _ = os.RemoveAll(folder) })
	listener, packets, err := listenBoth()
	if err != nil {
		return err
	}
	env.Defer(func() { _ = errors.Join(listener.Close(), packets.Close()) })
	env.Setenv("hung", hung)
	env.Setenv("silent", listener.Addr().String())
	env.Setenv(adminVariable, "unix://"+filepath.Join(folder, "a"))
	return nil
}

// listenBoth listens on a port for TCP and UDP.
func listenBoth() (net.Listener, net.PacketConn, error) {
	var problems error
	for range 10 { // another process may use the port for UDP
		listener, err := net.Listen("tcp", loopback.String())
		if err != nil {
			return nil, nil, err
		}
		packets, err := net.ListenPacket("udp", listener.Addr().String())
		if err == nil {
			return listener, packets, nil
		}
		problems = errors.Join(problems, err, listener.Close())
	}
	return nil, nil, problems
}

func fails(ts *testscript.TestScript, _ bool, args []string) {
	code, err := strconv.Atoi(args[0])
	ts.Check(err)
	failure, ok := errors.AsType[*exec.ExitError](ts.Exec("hearsay", args[2:]...))
	if !ok || failure.ExitCode() != code {
		ts.Fatalf("%v, want exit code %d", failure, code)
	}
	if errs := ts.ReadFile("stderr"); !regexp.MustCompile(args[1]).MatchString(errs) || ts.ReadFile("stdout") != "" {
		ts.Fatalf("want only the error %q", args[1])
	}
}
