package sim

import (
	"fmt"
	"slices"
	"strings"
)

// Groups that every cluster has.
const (
	// GroupAll has every node.
	GroupAll = "all"
	// GroupOthers has the initial nodes that are in no other group.
	GroupOthers = "others"
)

// drawGroups fills the groups. The first seed is drawn last.
func (c *Cluster) drawGroups() {
	order := stream(c.options.Seed, "groups", -1).Perm(c.options.Nodes)
	order = append(slices.DeleteFunc(order, func(index int) bool { return index == 0 }), 0)
	c.groups = map[string][]*Node{GroupOthers: nil}
	for _, g := range c.options.Groups {
		size := g.size(c.options.Nodes)
		for _, index := range order[:size] {
			c.groups[g.Name] = append(c.groups[g.Name], c.nodes[index])
		}
		order = order[size:]
	}
	slices.Sort(order)
	for _, index := range order {
		c.groups[GroupOthers] = append(c.groups[GroupOthers], c.nodes[index])
	}
}

// Group returns the nodes that a name selects: a group of Options.Groups, GroupAll,
// GroupOthers, a node ID, or several of these separated by commas. The caller must
// not change the slice.
func (c *Cluster) Group(name string) ([]*Node, error) {
	if strings.Contains(name, ",") {
		var union []*Node
		for part := range strings.SplitSeq(name, ",") {
			nodes, err := c.Group(part)
			if err != nil {
				return nil, err
			}
			union = append(union, nodes...)
		}
		return union, nil
	}
	if name == GroupAll {
		return c.nodes, nil
	}
	if nodes, ok := c.groups[name]; ok {
		return nodes, nil
	}
	if nodes := c.nodesByID[name]; len(nodes) > 0 {
		return nodes, nil
	}
	return nil, fmt.Errorf("sim: no group or node %q: declare the group in Options.Groups", name)
}
