package deploytest

import (
	"encoding/json"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
)

var promQL = parser.NewParser(parser.Options{})

func TestAlertsQueryMetricsOfNodes(t *testing.T) {
	groups, errs := rulefmt.Parse([]byte(read(t, "prometheus-rules.yaml")), false, model.UTF8Validation, promQL, slog.New(slog.DiscardHandler))
	for _, err := range errs {
		t.Error(err)
	}
	for _, group := range groups.Groups {
		for _, rule := range group.Rules {
			checkQuery(t, rule.Alert, rule.Expr)
		}
	}
}

func TestDashboardQueriesMetricsOfNodes(t *testing.T) {
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, "grafana-dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	if len(dashboard.Panels) == 0 {
		t.Fatal("the dashboard has no panels")
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			checkQuery(t, panel.Title, strings.ReplaceAll(target.Expr, "$__rate_interval", "1m"))
		}
	}
}

// checkQuery checks that each selector of a query matches a metric of a node.
func checkQuery(t *testing.T, name, query string) {
	t.Helper()
	expression, err := promQL.ParseExpr(query)
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	for _, selector := range parser.ExtractSelectors(expression) {
		if !matchesMetric(t, selector) {
			t.Errorf("%s: no node has a metric for %v", name, selector)
		}
	}
}

var sample = regexp.MustCompile(`(?m)^(\w+(?:{.*})?) \S+$`)

// matchesMetric reports whether a selector matches a metric of /metrics. A test of package
// status compares this example with the answer of the handler.
func matchesMetric(t *testing.T, selector []*labels.Matcher) bool {
	t.Helper()
	metrics, err := os.ReadFile("../../../status/testdata/metrics.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range sample.FindAllStringSubmatch(string(metrics), -1) {
		metric, err := promQL.ParseMetric(match[1])
		if err != nil {
			t.Fatal(err)
		}
		isMatch := true
		for _, matcher := range selector {
			isAdded := matcher.Name == "job" // by Prometheus
			isMatch = isMatch && (isAdded || matcher.Matches(metric.Get(matcher.Name)))
		}
		if isMatch {
			return true
		}
	}
	return false
}

// read returns the content of a file in deploy/.
func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile("../../../deploy/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
