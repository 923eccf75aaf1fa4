package admin

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestFindMembers(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		ctx, nodes := testenv.Context(t), cluster(t, "a", "b", "c")
		for _, node := range nodes[1:] {
			must(t, node.Metadata().Update(func(m *hearsay.Metadata) {
				m.Roles, m.Labels, m.Version = []string{"web", node.ID()}, map[string]string{"shard": "7"}, "1.2"
			}))
			_, err := node.WaitConverged(ctx)
			must(t, err)
		}
		must(t, nodes[2].Leave(ctx))
		_, err := nodes[0].WaitConverged(ctx)
		must(t, err)
		must(t, nodes[0].Quarantine(hearsay.QuarantineTarget{ID: "x"}, DefaultRequestTimeout))
		client := clientOf(t, nodes[0])
		for want, filter := range map[string]Filter{
			"a/ b/1.2 c/1.2": {}, "b/1.2 c/1.2": {Label: []string{"shard=7"}}, "b/1.2": {Role: []string{"web", "b"}},
			"a/ b/1.2": {Available: true}, "c/1.2": {Status: []hearsay.Status{hearsay.StatusDead, hearsay.StatusRemoved}}, "": {Zone: []string{"eu"}},
		} {
			found, err := client.FindMembers(ctx, filter)
			var got []string
			for _, m := range found {
				got = append(got, m.ID+"/"+m.AppVersion)
			}
			if strings.Join(got, " ") != want || err != nil {
				t.Errorf("%v: %v, %v", filter, got, err)
			}
		}
		if view, err := client.Members(ctx); err != nil || !view.Equal(nodes[0].View()) {
			t.Errorf("the answer is not the view: %v, %v", view, err)
		}
		for _, query := range []string{"role=", "status=fine", "roles=web"} {
			if code := codeOf(t, request(t, Handler(nodes[0], Config{}), http.MethodGet, "/v1/members?"+query, "", "")); code != CodeBadRequest {
				t.Errorf("%s: %q", query, code)
			}
		}
	})
}
