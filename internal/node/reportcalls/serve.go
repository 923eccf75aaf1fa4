package reportcalls

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	reportsv1 "github.com/hearsay-gossip/hearsay/internal/node/reportcalls/gen/hearsay/reports/v1"
)

// method takes a reportsv1.Request, and returns a reportsv1.Response.
const method = methods.PrivatePrefix + "reports.v1/Read"

// responder answers for one node.
type responder struct{ machine *nodecore.Machine }

// Serve lets other members read the reports of a node. Each of its libraries may call it.
func Serve(host nodeapi.Host) {
	m, hasMachine := host.(*nodecore.Machine)
	if !hasMachine {
		return
	}
	first := &responder{m}
	if nodeapi.Register(m, first) == first {
		_ = m.HandleCalls(methods.Signature{Name: method}, first.handle) // it fails on an observer, and after the end of the node
	}
}

func (r *responder) handle(_ context.Context, encoded []byte) ([]byte, error) {
	var request reportsv1.Request
	if err := request.Unmarshal(encoded); err != nil {
		return nil, err
	}
	var response reportsv1.Response
	reports := r.machine.Reports()
	for _, library := range slices.Sorted(maps.Keys(reports)) {
		if slices.ContainsFunc(request.Prefixes, func(prefix string) bool { return strings.HasPrefix(library, prefix) }) {
			response.Reports = append(response.Reports, messageOf(library, reports[library]))
		}
	}
	return response.AppendTo(nil), nil
}

// messageOf replaces invalid UTF-8 in the findings, for which the caller would refuse the whole response.
func messageOf(library string, r nodecore.Report) reportsv1.Report {
	message := reportsv1.Report{Library: library, Gauges: r.Gauges}
	for _, f := range r.Findings {
		message.Findings = append(message.Findings, reportsv1.Finding{
			Kind: f.Kind, Problem: strings.ToValidUTF8(f.Problem, "?"), Remedy: strings.ToValidUTF8(f.Remedy, "?"),
		})
	}
	return message
}
