package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
)

const (
	adminKey    = "agent.admin"
	readOnlyKey = "agent.read_only"
)

// accessPart serves the admin API, to this host only.
type accessPart struct {
	settings.Access
	// address is empty for the default.
	address string
	// alreadyRunning is Kind.AlreadyRunning.
	alreadyRunning string
	// socket is Options.AdminSocket.
	socket                     string
	listener, readOnlyListener net.Listener
	// group and readOnlyGroup are the numbers of the groups. nil stands for a socket that only its owner may use.
	group, readOnlyGroup *int
}

func (p *accessPart) Prepare(c *Config) error {
	p.Access = c.Agent.Access
	p.socket = c.Options.AdminSocket
	p.address = c.adminAddress()
	var mainErr, readOnlyErr error
	p.group, mainErr = socketGroup(c, "-admin-group", p.Group, "-admin", p.address)
	p.readOnlyGroup, readOnlyErr = socketGroup(c, "-read-only-group", p.ReadOnlyGroup, "-read-only", p.ReadOnly)
	usual, _ := p.defaultAddress(false) // open reports the error
	at := cmp.Or(p.address, usual)
	if p.address == "" && adminaddr.IsTemporary(usual) && c.Options.isSystemService() {
		c.WarnAboutHost([]string{adminKey},
			"the admin socket is among the temporary files, where commands may not find it: give the unit RuntimeDirectory=hearsay",
			"admin", usual)
	}
	c.Servers = append(c.Servers, Server{"the admin API", adminaddr.Source(at), adminKey, at, p.open, p.serve})
	if p.ReadOnly != "" {
		c.Servers = append(c.Servers, Server{"the server at -read-only", "-read-only", readOnlyKey, p.ReadOnly, p.openReadOnly, p.serveReadOnly})
	}
	return errors.Join(mainErr, readOnlyErr, p.checkReadOnly(at))
}

// adminAddress returns the address of the admin API, or "" for the default. The variable overrides a file, but not a flag.
func (c *Config) adminAddress() string {
	address := c.Agent.Process.Admin
	if address != "" && c.SourceOf(adminKey) == "flag" {
		return address
	}
	return cmp.Or(c.Options.Variable(adminaddr.Variable), address)
}

// defaultAddress returns the address for a configuration without one. With create, its folder exists afterwards.
func (p *accessPart) defaultAddress(create bool) (string, error) {
	usual, err := adminaddr.Default(create)
	if err != nil || p.socket == "" {
		return usual, err
	}
	return adminaddr.Beside(usual, p.socket), nil
}

func (p *accessPart) checkReadOnly(mainAddress string) error {
	switch {
	case p.ReadOnly == "" && p.ReadOnlyGroup != "":
		return setting.Errorf("{-read-only-group} requires -read-only")
	case p.ReadOnly == "":
		return nil
	case p.ReadOnly == mainAddress && !strings.HasSuffix(p.ReadOnly, ":0"):
		return setting.Errorf("{-read-only} and -admin are both %s: give another address", p.ReadOnly)
	}
	// The folder of the default address is made later.
	if err := admin.CheckAddress(p.ReadOnly); err != nil && !(p.address == "" && adminaddr.IsInDefaultFolder(p.ReadOnly)) {
		return setting.Errorf("{-read-only}: %w", err)
	}
	return nil
}

// socketGroup returns the number of the group in a flag, which is for the socket at an address. An empty address is the default.
func socketGroup(c *Config, flag, name, addressFlag, address string) (*int, error) {
	if name == "" {
		return nil, nil
	}
	if strings.HasPrefix(address, "tcp://") {
		return nil, setting.Errorf("{"+flag+"} is for a socket, but every user of the host can use the port %s: give %s unix:///path/of/a/socket", address, addressFlag)
	}
	var ofService []int // a check in a shell lacks the groups that a unit adds
	if c.running != nil {
		ofService = c.running.Groups
	}
	group, err := adminaddr.LookupGroup(name, ofService...)
	if err != nil {
		return nil, setting.Wrap(flag, err)
	}
	if folder := adminaddr.ClosedFolder(address, group); folder != "" {
		c.Log.Warn("the group cannot reach its socket: let it traverse the directory (chmod o+x), or put the socket elsewhere", "group", name, "folder", folder)
	}
	return &group, nil
}

// Check finds what would keep the sockets from being made.
func (p *accessPart) Check(c *Config) error {
	return errors.Join(p.checkMainAddress(c), c.HostProblem(checkSocketPlace("-read-only", p.ReadOnly), readOnlyKey))
}

func (p *accessPart) checkMainAddress(c *Config) error {
	if p.address == "" {
		usual, err := p.defaultAddress(false)
		return c.HostProblem(errors.Join(err, checkSocketPlace("-admin", usual)), adminKey)
	}
	if err := admin.CheckAddress(p.address); err != nil {
		return setting.Wrap(adminaddr.Source(p.address), err)
	}
	return c.HostProblem(checkSocketPlace(adminaddr.Source(p.address), p.address), adminKey)
}

func checkSocketPlace(flag, address string) error {
	path, isSocket := strings.CutPrefix(address, "unix://")
	if !isSocket {
		return nil
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != fs.ModeSocket {
		return setting.Wrap(flag, fmt.Errorf("%s is not a socket: give another name, or remove it", path))
	}
	dir := filepath.Dir(path)
	return errors.Join(checkDirectory(flag, dir), checkWritable(flag, dir))
}

func (p *accessPart) Start(_ context.Context, r *Running) error {
	r.Admin.MaxStreams = p.MaxStreams
	return nil
}

func (p *accessPart) open(ctx context.Context, h Host) (_ io.Closer, err error) {
	address := p.address
	if address == "" {
		if address, err = p.defaultAddress(true); err != nil {
			return nil, err
		}
	}
	if p.listener, err = h.listenAdmin(ctx, address, p.group); errors.Is(err, admin.ErrInUse) {
		return nil, fmt.Errorf("%s\n%w", p.alreadyRunning, err)
	} else if err != nil {
		return nil, setting.Wrap(adminaddr.Source(address), err)
	}
	return p.listener, nil
}

func (p *accessPart) serve(ctx context.Context, r *Running) error {
	return httpserver.ServeLocal(ctx, p.listener, withProfile(admin.Handler(r.Node, *r.Admin), r.profile.Load), r.Node.Logger())
}

func (p *accessPart) openReadOnly(ctx context.Context, h Host) (_ io.Closer, err error) {
	if p.readOnlyListener, err = h.listenAdmin(ctx, p.ReadOnly, p.readOnlyGroup); err != nil {
		return nil, setting.Errorf("{-read-only}: %w", err)
	}
	return p.readOnlyListener, nil
}

func (p *accessPart) serveReadOnly(ctx context.Context, r *Running) error {
	return admin.Serve(ctx, p.readOnlyListener, admin.ReadOnlyHandler(r.Node, *r.Admin))
}

// listenAdmin opens a listener for the admin API. group may be nil.
func (h Host) listenAdmin(ctx context.Context, address string, group *int) (net.Listener, error) {
	if group == nil {
		return h.ListenLocal(ctx, address)
	}
	if err := adminaddr.OpenDefaultFolder(address); err != nil {
		return nil, err
	}
	return h.ListenForGroup(ctx, address, *group)
}

func (p *accessPart) Announce(log *slog.Logger) {
	if p.readOnlyListener != nil {
		log.Info("read-only admin API", "address", admin.Address(p.readOnlyListener))
	}
}
