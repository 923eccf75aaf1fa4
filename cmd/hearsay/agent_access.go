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
	flags.setting("dns", "agent.dns", "answer DNS queries for the available members at this `address`; a port alone, such as 8600, is for this host only")
	flags.setting("dns-domain", "agent.dns_domain", "the `domain` of the names of -dns (default hearsay.internal)")
	flags.setting("admin-group", "agent.admin_group", "let the users of this `group` use the socket of the admin API")
	flags.setting("read-only", "agent.read_only", "serve the admin API also at this `address`, and refuse all changes there")
	flags.setting("read-only-group", "agent.read_only_group", "let the users of this `group` use the socket of -read-only")
	flags.setting("max-streams", "agent.max_streams", "the `number` of clients that may read streams at each address of the admin API (default 16)")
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
		return errors.New("-read-only-group is for the socket of -read-only: give that, too")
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
		c.log.Warn("the group cannot reach its socket: let it pass the folder (chmod o+x), or put the socket elsewhere", "group", name, "folder", folder)
	}
	return &group, nil
}

// logNames tells the operator the labels that DNS has for those names of this node that it cannot spell.
func (*accessPart) logNames(c *agentConfig) {
	for _, name := range slices.Concat([]string{c.node.NodeID}, c.node.Roles, slices.Sorted(maps.Keys(c.node.Services))) {
		if label := dns.Label(name); label != name {
			c.log.Info("a name has another spelling in DNS", "name", name, "label", label)
		}
	}
}

func (p *accessPart) start(_ context.Context, r *runningAgent) error {
	r.admin.MaxStreams = p.MaxStreams
	return nil
}
