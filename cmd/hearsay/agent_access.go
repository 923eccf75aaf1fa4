package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/dns"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// accessPart is the part of the agent for DNS and access to the admin API. The agent's servers have its listeners.
type accessPart struct {
	settings.Access
	flags agentFlags
	// group and readOnlyGroup are the numbers of the groups. nil stands for a socket that only its owner may use.
	group, readOnlyGroup *int
}

func (p *accessPart) register(flags agentFlags) {
	p.flags = flags
	flags.setting("dns", "agent.dns", "serve DNS records for available members at this `address`; a bare port, such as 8600, binds to loopback")
	flags.setting("dns-domain", "agent.dns_domain", "DNS `domain` to serve with -dns (default hearsay.internal)")
	flags.setting("admin-group", "agent.admin_group", "give this Unix `group` access to the admin socket")
	flags.setting("read-only", "agent.read_only", "serve a read-only admin API at this additional `address`")
	flags.setting("read-only-group", "agent.read_only_group", "give this Unix `group` access to the -read-only socket")
	flags.setting("max-streams", "agent.max_streams", "maximum `number` of streaming clients per admin API address (default 16)")
}

func (p *accessPart) prepare(c *agentConfig) error {
	p.Access = c.agent.Access
	mainAddress := p.flags.Lookup("admin").Value.String() // for -check, it is empty instead of the default
	var mainErr, readOnlyErr error
	p.group, mainErr = socketGroup(c, "-admin-group", p.Group, "-admin", mainAddress)
	p.readOnlyGroup, readOnlyErr = socketGroup(c, "-read-only-group", p.ReadOnlyGroup, "-read-only", p.ReadOnly)
	if p.DNS.IsValid() {
		p.logNames(c)
	}
	return errors.Join(mainErr, readOnlyErr, p.checkReadOnly(mainAddress))
}

func (p *accessPart) checkReadOnly(mainAddress string) error {
	switch {
	case p.ReadOnly == "" && p.ReadOnlyGroup != "":
		return errors.New("-read-only-group requires -read-only")
	case p.ReadOnly == "":
		return nil
	case p.ReadOnly == mainAddress && !strings.HasSuffix(p.ReadOnly, ":0"):
		return fmt.Errorf("-read-only and -admin are both %s: give another address", p.ReadOnly)
	}
	// For -check, the folder of the default address need not exist.
	if err := admin.CheckAddress(p.ReadOnly); err != nil && !(mainAddress == "" && isInDefaultFolder(p.ReadOnly)) {
		return fmt.Errorf("-read-only: %w", err)
	}
	return nil
}

// socketGroup returns the number of the group in a flag, which is for the socket at an address. An empty address is the default.
func socketGroup(c *agentConfig, flag, name, addressFlag, address string) (*int, error) {
	if name == "" {
		return nil, nil
	}
	if strings.HasPrefix(address, "tcp://") {
		return nil, fmt.Errorf("%s is for a socket, but every user of the host can use the port %s: give %s unix:///path/of/a/socket", flag, address, addressFlag)
	}
	group, err := lookupGroup(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	if folder := closedFolder(address, group); folder != "" {
		c.log.Warn("the group cannot reach its socket: let it traverse the directory (chmod o+x), or put the socket elsewhere", "group", name, "folder", folder)
	}
	return &group, nil
}

// logNames tells the operator the labels that DNS has for those names of this node that it cannot spell.
func (*accessPart) logNames(c *agentConfig) {
	for _, name := range slices.Concat([]string{c.node.NodeID}, c.node.Roles, slices.Sorted(maps.Keys(c.node.Services))) {
		if label := dns.Label(name); label != name {
			c.log.Info("a name is spelled differently in DNS", "name", name, "label", label)
		}
	}
}

func (p *accessPart) start(_ context.Context, r *runningAgent) error {
	r.admin.MaxStreams = p.MaxStreams
	return nil
}
