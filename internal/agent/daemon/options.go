package daemon

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/wording"
)

// Options are the command line and the surroundings of an agent.
type Options struct {
	// File is the file or directory with the configuration, or empty.
	File    string
	Environ []string
	// Settings override the file and the environment, as key=value in the order of the command line.
	Settings []string
	// Seeds are those of -join.
	Seeds []string
	// Names lets errors name the flags behind Settings.
	Names wording.Names
	// AdminSocket is empty, or the name of the socket in the default folder that serves the admin API if no setting names an address.
	AdminSocket string

	// Log receives the log.
	Log io.Writer
	// Logger takes the place of Log, its format and its level, unless it is nil.
	Logger *slog.Logger
	// LogFormat is "text" or "json". It applies until the configuration has been read.
	LogFormat string
	// Command, Version and Commit identify the program in the log.
	Command, Version, Commit string
	Host                     Host
}

// Variable returns the value of an environment variable, or "".
func (o *Options) Variable(name string) string {
	for _, pair := range o.Environ {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

// Host is what an agent uses of the machine, apart from files and programs.
type Host struct {
	// Start starts a node, which opens the sockets of its transports.
	Start func(context.Context, hearsay.Config) (*hearsay.Node, error)
	// ListenLocal and ListenForGroup are admin.Listen and admin.ListenForGroup.
	ListenLocal    func(ctx context.Context, address string) (net.Listener, error)
	ListenForGroup func(ctx context.Context, address string, gid int) (net.Listener, error)
	// ListenPacket and ListenPublic open sockets for all hosts.
	ListenPacket func(ctx context.Context, network, address string) (net.PacketConn, error)
	ListenPublic func(ctx context.Context, network, address string) (net.Listener, error)
	// Dial connects to a service.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// MemoryLimit returns the bytes that the process and its programs may use, or 0 if there is no limit.
	MemoryLimit func() int64
	// SetHeapLimit is debug.SetMemoryLimit.
	SetHeapLimit func(bytes int64) (previous int64)
	// CatchHangUps returns a channel that receives SIGHUP until release.
	CatchHangUps func() (hangUps <-chan os.Signal, release func())
}

// ThisHost returns the real network. It leaves out the functions for memory and SIGHUP, which only the agent's parts use.
func ThisHost() Host {
	return Host{
		Start:          hearsay.Start,
		ListenLocal:    admin.Listen,
		ListenForGroup: admin.ListenForGroup,
		ListenPacket:   new(net.ListenConfig).ListenPacket,
		ListenPublic:   new(net.ListenConfig).Listen,
		Dial:           new(net.Dialer).DialContext,
	}
}
