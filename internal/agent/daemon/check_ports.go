package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
)

// tryPorts opens and closes the ports of the transports and the servers. If the agent seems to run already, those in use are
// taken to be its own, unless it has told which it has.
func (a *Daemon) tryPorts(ctx context.Context, c *Config) (problems error) {
	adminAt, _ := adminaddr.Find(a.access.address) // accessPart.check has reported an error
	if a.access.address == "" && a.AdminSocket != "" {
		adminAt, _ = a.access.defaultAddress(false)
	}
	if c.running != nil {
		a.ownPorts = c.running.Ports
	}
	isRunning := a.ownPorts != nil || strings.HasSuffix(adminAt, ":0")
	if !isRunning {
		a.ownPorts, isRunning = a.Host.agentAt(ctx, adminAt)
	}
	for _, s := range transportPorts(c.Settings) {
		switch err := s.try(ctx, a.Host); {
		case isInUse(err) && !isRunning: // it may have another address for its admin API
			isRunning = true
			c.WarnAboutHost([]string{s.Key},
				"the gossip port is in use, but no agent answers: unless this agent is running, stop the other process or give another port",
				"address", s.Address, "admin", adminAt)
		case isInUse(err) && a.mayOwn(s, c.Log):
		case err != nil:
			err = fmt.Errorf("%s: %w: give an address of this host with a free port that this user may use", s.Setting, err)
			problems = errors.Join(problems, c.HostProblem(err, s.Key))
		}
	}
	for _, s := range c.Servers {
		if strings.HasPrefix(s.Address, "unix://") {
			continue
		}
		err := s.try(ctx, a.Host)
		// A service can have the right to use a low port, which its user lacks in a shell.
		isTaken := isInUse(err)
		if errors.Is(err, fs.ErrPermission) {
			isTaken = c.running != nil || a.Host.answers(ctx, s.Address)
		}
		if isRunning && isTaken && a.mayOwn(s, c.Log) {
			continue
		}
		if !isInvalidAddress(err) {
			err = c.HostProblem(err, s.Key)
		}
		problems = errors.Join(problems, err)
	}
	return problems
}

// agentAt reports whether an agent may be running at an admin address, and returns its ports if it tells them.
func (h Host) agentAt(ctx context.Context, address string) (ports []uint16, mayRun bool) {
	if !h.answers(ctx, address) {
		return nil, false
	}
	found, err := h.askProfile(address)
	if err != nil {
		return nil, !errors.Is(err, errOtherProgram)
	}
	return found.Ports, true
}

// mayOwn reports whether a port that is in use can be one of the running agent.
func (a *Daemon) mayOwn(s Server, log *slog.Logger) bool {
	if a.ownPorts == nil {
		log.Info("a port is in use, presumably by the running agent", "address", s.Address)
		return true
	}
	return slices.Contains(a.ownPorts, s.port().Port())
}

func (s Server) try(ctx context.Context, h Host) error {
	listener, err := s.Open(ctx, h)
	if err != nil {
		return err
	}
	return listener.Close()
}

// transportPorts returns the ports of a node in the order of Networks, as servers that can only be opened.
func transportPorts(s *config.Settings) (ports []Server) {
	addresses := map[string]netip.AddrPort{"udp": s.UDP.Listen, "quic": s.QUIC.Listen, "tcp": s.TCP.Listen}
	for _, network := range Networks(s) {
		key, address := network+".listen", addresses[network].String()
		ports = append(ports, Server{Setting: s.KeyOf(key), Key: key, Address: address, Open: func(ctx context.Context, h Host) (io.Closer, error) {
			if network == "tcp" {
				return h.ListenPublic(ctx, "tcp", address)
			}
			return h.ListenPacket(ctx, "udp", address)
		}})
	}
	return ports
}

// answers reports whether something listens at an address of this host, also if this user may not connect to it.
func (h Host) answers(ctx context.Context, address string) bool {
	network, at, hasScheme := strings.Cut(address, "://")
	if !hasScheme {
		network, at = "tcp", address
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := h.Dial(ctx, network, at)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil || errors.Is(err, fs.ErrPermission)
}

func isInUse(err error) bool {
	return oserror.Is(err, syscall.EADDRINUSE) || errors.Is(err, admin.ErrInUse)
}
