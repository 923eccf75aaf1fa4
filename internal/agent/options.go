package agent

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/agent/wording"
)

// Options are the command line and the surroundings of an agent.
type Options struct {
	// Files are the files or directories of all -config flags. The last has the configuration.
	Files   []string
	Environ []string
	// Settings override the file and the environment, as key=value in the order of the command line.
	Settings []string
	// Seeds are those of -join.
	Seeds []string
	// Names lets errors name the flags behind Settings.
	Names wording.Names

	Admin, Metrics, Web string
	KV                  bool
	Store               clusterstate.Config
	LeaveTimeout        time.Duration
	LogLevel            slog.Level

	// Log receives the log.
	Log io.Writer
	// LogFormat is "text" or "json".
	LogFormat string
	// Command, Version and Commit identify the program in the log.
	Command, Version, Commit string
	Host                     Host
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
	// CatchHangUps returns a channel that receives SIGHUP until release.
	CatchHangUps func() (hangUps <-chan os.Signal, release func())
}
