package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// speedColumn is a way to make encrypted calls.
type speedColumn struct {
	name, label string // for the code, and for the table
	protocol
}

// speedColumns begins with the reference of all ratios.
var speedColumns = []speedColumn{
	{"grpc", "gRPC", grpcProtocol{}},
	{"udp", "hearsay, UDP", hearsayProtocol(nameHearsay)},
	{"jumbo", nameJumbo, hearsayProtocol(nameJumbo)},
	{"quic", nameQUIC, hearsayProtocol(nameQUIC)},
	{"tcp", nameTCP, hearsayProtocol(nameTCP)},
	{"bare", nameBare, bareProtocol{}},
}

// speedRow is a load of equal calls.
type speedRow struct {
	name, label       string // for -row, and for the table
	request, response int    // bytes
	calls, atOnce     int
	// isRate: the result is MB per second. Otherwise it is the CPU time of both ends for each call, in µs.
	isRate bool
}

const bulkBytes = 250_000

var speedRows = []speedRow{
	{"small", "CPU per call, 100 bytes each way, µs", 100, 100, 4000, 1, false},
	{"medium", "CPU per call, 10 KB each way, µs", 10_000, 10_000, 2000, 1, false},
	{"large", "CPU per call, 250 KB each way, µs", bulkBytes, bulkBytes, 100, 1, false},
	{"requests", "Requests of 250 KB, eight at a time, MB/s", bulkBytes, 0, 400, 8, true},
	{"responses", "Responses of 250 KB, eight at a time, MB/s", 0, bulkBytes, 400, 8, true},
}

const speedTargets = `Targets, as multiples of gRPC:
- CPU with 100 bytes: UDP 0.6, QUIC 1, TCP 0.9
- CPU with 10 KB: TCP 1
- CPU with 250 KB: UDP 2, TCP 0.9, and QUIC no more than bare quic-go
- MB/s: UDP 0.8, with jumbo frames and TCP 1
`

const (
	// warmUpShare is the number of measured calls for each call that precedes them. Those make the
	// connection, and let windows and buffers grow.
	warmUpShare = 8
	// callLimit is the maximum time of a call, and of the join before the first one.
	callLimit = 10 * time.Second
)

// speedResults has the results of all rounds, by the names of column and row.
type speedResults map[string]samples

// compareSpeed prints the table of calls beside gRPC. If it fails or is interrupted, it prints the results so far.
func compareSpeed(ctx context.Context, columns []speedColumn, rows []speedRow, rounds int) error {
	results := speedResults{}
	var err error
	for round := 0; round < rounds && err == nil; round++ {
		fmt.Fprintf(os.Stderr, "beside gRPC: round %d of %d\n", round+1, rounds)
		err = results.addRound(ctx, columns, rows)
	}
	fmt.Printf("%s\n%s\n", results.table(), speedTargets)
	fmt.Printf("%sgRPC v%s, %s\n", benchreport.MeasuredWith, grpc.Version, benchreport.Environment(moduleQUIC))
	return err
}

// addRound measures each cell once. The columns take turns, and each pair is alone in the process.
func (s speedResults) addRound(ctx context.Context, columns []speedColumn, rows []speedRow) error {
	for _, r := range rows {
		for _, c := range columns {
			p, err := r.prepare(ctx, c)
			if err != nil {
				return err
			}
			result, err := r.measure(ctx, p)
			p.close()
			if err != nil {
				return fmt.Errorf("%s/%s: %w", c.name, r.name, err)
			}
			if s[c.name] == nil {
				s[c.name] = samples{}
			}
			s[c.name].add(metric(r.name), result)
		}
	}
	return nil
}

// table returns the medians with their ranges, and each median as a multiple of that of gRPC.
func (s speedResults) table() string {
	titles := []string{"Measurement"}
	for _, c := range speedColumns {
		titles = append(titles, c.label)
	}
	table := benchreport.Header(titles...)
	for _, r := range speedRows {
		cells, reference := []string{r.label}, s[speedColumns[0].name][metric(r.name)]
		for i, c := range speedColumns {
			switch got := s[c.name][metric(r.name)]; {
			case got.isEmpty():
				cells = append(cells, "–")
			case i == 0:
				cells = append(cells, benchreport.Spread(got.Values))
			default:
				cells = append(cells, fmt.Sprintf("**%s ×** %s", ratio(got.median(), reference.median()), benchreport.Spread(got.Values)))
			}
		}
		table += benchreport.Row(cells...)
	}
	return table
}

// prepare opens a pair that answers as r says, and warms it up.
func (r speedRow) prepare(ctx context.Context, c speedColumn) (pair, error) {
	p, err := openPair(c, randomBytes(r.response))
	if err != nil {
		return pair{}, fmt.Errorf("%s: %w", c.name, err)
	}
	runtime.GC() // of the pair before
	if err := r.run(ctx, p, max(r.calls/warmUpShare, 1)); err != nil {
		p.close()
		return pair{}, fmt.Errorf("%s/%s: %w", c.name, r.name, err)
	}
	return p, nil
}

// measure makes the calls of r, and returns its result.
func (r speedRow) measure(ctx context.Context, p pair) (float64, error) {
	before, err := p.cpu()
	if err != nil {
		return 0, err
	}
	begin := time.Now()
	if err := r.run(ctx, p, r.calls); err != nil {
		return 0, err
	}
	if r.isRate {
		return float64(r.calls*(r.request+r.response)) / 1e6 / time.Since(begin).Seconds(), nil
	}
	after, err := p.cpu()
	return (after - before).Seconds() / micro / float64(r.calls), err
}

// run makes a number of calls. The first one that fails ends the others.
func (r speedRow) run(ctx context.Context, p pair, calls int) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	request := randomBytes(r.request)
	var begun atomic.Int64
	var callers sync.WaitGroup
	for range r.atOnce {
		callers.Go(func() {
			for ctx.Err() == nil && begun.Add(1) <= int64(calls) {
				if err := r.call(ctx, p, request); err != nil {
					fail(err)
				}
			}
		})
	}
	callers.Wait()
	return context.Cause(ctx)
}

// call makes one call with a deadline, as a service does.
func (r speedRow) call(ctx context.Context, p pair, request []byte) error {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	response, err := p.caller.call(ctx, request)
	if err == nil && len(response) != r.response {
		return fmt.Errorf("the response has %d bytes, want %d", len(response), r.response)
	}
	return err
}

func randomBytes(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}
