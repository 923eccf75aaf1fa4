package sim

import "fmt"

// SetZoneLink sets the link between two different zones, in both directions, in place of
// Options.ZoneLink. It affects envelopes that are sent from now on, and lasts until the next call for the
// same zones: Heal does not end it. Links that SetLink has set come first. An invalid link is an
// error, which the next Run returns.
func (c *Cluster) SetZoneLink(a, b string, link Link) {
	c.apply(fmt.Sprintf("link between zones %q and %q: %+v", a, b, link), func() error {
		if a == b {
			return fmt.Errorf("zone %q is named twice: give two different zones, or use Options.Link for the links within zones", a)
		}
		if !c.isHarmless(link) {
			c.impair()
		}
		return c.sim.Network().SetZoneLink(a, b, link)
	})
}

// SentAcrossZones returns the part of Sent that went from one zone to another.
func (c *Cluster) SentAcrossZones() (packets, bytes uint64) {
	traffic := c.sim.Traffic().Total()
	return traffic.PacketsAcross, traffic.BytesAcross
}
