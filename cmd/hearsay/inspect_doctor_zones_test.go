package main

import (
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
)

func TestDoctorFindsAMemberWithoutAZone(t *testing.T) {
	inWard(t, "udp", func(w *ward) {
		start := func(i int, zone string) {
			node := w.start(i, w.udp(i), func(c *gossip.Config) { c.Zone = zone })
			_, err := placement.Start(node, placement.Config{Shards: 64, Copies: 2})
			w.must(err)
		}
		for i, zone := range []string{"eu", "eu", "eu", ""} {
			start(i+1, zone)
		}
		w.pass(30 * time.Second)
		w.want("", "", 1) // others may be about to start
		w.pass(time.Minute)
		w.want("uneven_zones[n4]", `restart it with the setting zone, such as "eu"`, 1, 4)
		start(5, "")
		w.pass(10 * time.Second)
		w.want("", "", 1, 4)
	})
}
