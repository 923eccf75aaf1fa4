package status

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// openLabels are labels with any value. The values of other labels are names, too.
var openLabels = map[string]bool{"cluster": true, "node": true, "fingerprint": true, "network": true, "le": true}

// TestReleasedMetrics fails if an alert, a dashboard or a monitor of the released version
// would no longer work.
func TestReleasedMetrics(t *testing.T) {
	names := make(compat.Names)
	addMetrics(t, names, false)
	addMetrics(t, names, true)
	if err := names.AddJSON("status", encode(documentOf(sampleSnapshot(t)))); err != nil {
		t.Fatal(err)
	}
	testenv.Virtual(t, func(t *testing.T) { addRoutes(t, names) })
	compat.Check(t, names)
}

func addRoutes(t *testing.T, names compat.Names) {
	node, err := hearsay.Start(t.Context(), hearsay.Config{
		Cluster: "test", NodeID: "a", Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	handler := Handler(node)
	for _, path := range []string{"/metrics", "/healthz", "/readyz"} {
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
		if answer.Code != http.StatusNotFound {
			names["GET "+path] = "served"
		}
	}
}

// addMetrics adds the type of each metric, and the labels of its samples.
func addMetrics(t *testing.T, names compat.Names, isOpenMetrics bool) {
	t.Helper()
	format := map[bool]string{true: "openmetrics ", false: "text "}[isOpenMetrics]
	text := string(exposition(families, sampleSnapshot(t), isOpenMetrics))
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); fields[0] == "#" && fields[1] == "TYPE" {
			names[format+fields[2]] = fields[3]
		}
	}
	for _, s := range parse(t, text, isOpenMetrics) {
		names[format+"sample "+s.name] = "exists"
		for label, value := range s.labels {
			if openLabels[label] {
				value = "*"
			}
			names[format+"sample "+s.name+" "+label+"="+value] = "exists"
		}
	}
}
