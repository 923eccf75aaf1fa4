package limiter

import (
	"testing"
	"testing/synctest"

	limiterv1 "github.com/hearsay-gossip/hearsay/examples/limiter/gen/limiter/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestLimiterOfNewFollowsUpdateAndRun(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		l := New("", 100, limiterv1.NewDemandReplica()) // without a node, the own ID is empty
		expect := func(demand uint32, update func(), share float64) {
			t.Helper()
			if err := l.SetDemand(demand); err != nil {
				t.Fatal(err)
			}
			update()
			if l.Share() != share {
				t.Errorf("with a demand of %d, the share is %v, want %v", demand, l.Share(), share)
			}
		}
		expect(5, l.Update, 100)
		go l.Run(t.Context())
		synctest.Wait()
		expect(0, synctest.Wait, 0)
	})
}
