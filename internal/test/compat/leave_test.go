//go:build unix

package compat

import (
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// testUnfinishedLeave leaves with a status that releases up to 0.3 do not know. A released agent must show an ordinary leave.
func testUnfinishedLeave(c *cluster, released, today version) {
	t := c.t
	old := c.start("n1", released, today, anyPort)
	leaver, witness := c.startNode("n2", old.bound(c.network)), c.startNode("n3", old.bound(c.network))
	old.operate("wait", "-members", "3")

	if _, err := machineOf(leaver).MarkUnfinished(); err != nil {
		t.Fatal(err)
	}
	must(t, leaver.Leave(testenv.Context(t)))
	testenv.Eventually(t, "both members show the removal", func() bool {
		atOld, _ := old.status().View.Get("n2")
		atWitness, _ := witness.View().Get("n2")
		return atOld.Status == hearsay.StatusRemoved && atWitness.Status == hearsay.StatusRemoved
	})
	old.checkContact(c.network)
	if machineOf(witness).LeftInOrder(witness.View(), "n2") {
		t.Error("the leave has lost its mark")
	}
	old.leave()
}

func machineOf(n *hearsay.Node) *nodecore.Machine {
	return nodecore.Of(n)
}
