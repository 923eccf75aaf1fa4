package process

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
)

// The ports of ReservePort are followed by as many that serve as their locks. All lie below those that a kernel assigns by default.
const (
	firstPort = 20000
	portCount = 5000
)

// portsTried keeps a test program from using a port again soon: the peers of its last user may still send to it.
var portsTried atomic.Int64

// ReservePort returns a port of 127.0.0.1 on which a process can listen, with TCP and UDP. Until the end of the test, no other
// test gets it, even in another program. A port that the kernel has chosen could go to any socket as soon as it is closed.
func ReservePort(t testing.TB) string {
	t.Helper()
	port, lock, err := reserveFrom(nextOffset())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lock.Close() })
	return strconv.Itoa(port)
}

// keptLocks hides locks from the garbage collector, which would close them.
var keptLocks sync.Map

// ReservePortUntilExit is ReservePort for a program that is not a test.
func ReservePortUntilExit() (string, error) {
	port, lock, err := reserveFrom(nextOffset())
	if err != nil {
		return "", err
	}
	keptLocks.Store(port, lock)
	return strconv.Itoa(port), nil
}

func nextOffset() int { return int((int64(os.Getpid())*101 + portsTried.Add(1)) % portCount) }

// reserveFrom locks the first free port at or after an offset in the range.
func reserveFrom(offset int) (port int, lock net.Listener, err error) {
	for i := range portCount {
		port = firstPort + (offset+i)%portCount
		if lock, err = net.Listen("tcp", loopback(port+portCount)); err != nil {
			continue
		}
		if err = checkFree(port); err == nil {
			return port, lock, nil
		}
		_ = lock.Close()
	}
	return 0, nil, fmt.Errorf("no port from %d to %d is free: %w", firstPort, firstPort+portCount-1, err)
}

func checkFree(port int) error {
	listener, err := net.Listen("tcp", loopback(port))
	if err != nil {
		return err
	}
	socket, err := net.ListenPacket("udp", loopback(port))
	if err == nil {
		err = socket.Close()
	}
	return errors.Join(err, listener.Close())
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }
