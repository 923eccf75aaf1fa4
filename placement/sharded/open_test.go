package sharded_test

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// notesMember is a real node with the service of the example, on sockets in memory.
type notesMember struct {
	*hearsay.Node
	url    string
	client *http.Client
	stop   func(context.Context) error
}

func startNotes(t *testing.T, network *memnet.Network, id string, seeds ...string) *notesMember {
	t.Helper()
	anyPort := netip.MustParseAddrPort("127.0.0.1:0")
	listener, err := network.Listen(anyPort)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := network.ListenPacket(anyPort)
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	m := &notesMember{url: "http://" + address, client: &http.Client{Transport: &http.Transport{DialContext: network.DialContext}}}
	m.Node, err = hearsay.Start(t.Context(), hearsay.Config{
		NodeID: id, Cluster: "notes", Seeds: seeds,
		Transport: udp.Config{Conn: conn, Insecure: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_, _ = m.Close(), listener.Close()
		m.client.CloseIdleConnections()
	})
	group, err := quorum.Start(m.Node, quorum.Config{Expect: 1})
	if err != nil {
		t.Fatal(err)
	}
	if m.stop, err = serveNotes(m.Node, group, listener); err != nil {
		t.Fatal(err)
	}
	return m
}

// request sends a request for a note to the member, and returns the answer.
func (m *notesMember) request(t *testing.T, method, text string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, m.url+"/notes/greeting", strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	response, err := m.client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %s, %v", method, response.Status, body, err)
	}
	return string(body)
}

func TestNoteOfTheExampleOutlivesItsMember(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		ctx, network := testenv.Context(t), &memnet.Network{}
		first := startNotes(t, network, "notes-1")
		second := startNotes(t, network, "notes-2", first.LocalAddr().String())
		first.request(t, http.MethodPut, "hello")
		if err := first.stop(ctx); err != nil {
			t.Error(err)
		}
		if text := second.request(t, http.MethodGet, ""); text != "hello" {
			t.Errorf("the note is %q, want hello", text)
		}
		time.Sleep(2 * time.Second)
		report := second.Stats().Libraries["sharded"]
		want := hearsay.Report{ // an alert has these names
			Gauges: map[string]float64{
				"keys": 1, "keys_failed": 0, "shards_waiting_for_data": 0, "keys_served": 1, "shards_served": 64,
				"shards_short_of_replicas": 0, "shards_below_copies": 64,
			},
			Counters: map[string]float64{"shards_begun_without_data": 0},
		}
		if !maps.Equal(report.Gauges, want.Gauges) || !maps.Equal(report.Counters, want.Counters) || len(report.Findings) > 0 {
			t.Errorf("the report is %+v", report)
		}
		if err := second.stop(ctx); err != nil {
			t.Error(err)
		}
	})
}
