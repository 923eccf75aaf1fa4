package main

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/golang/snappy"
	"github.com/grafana/dskit/flagext"
	"github.com/grafana/dskit/kv/codec"
	"github.com/grafana/dskit/kv/memberlist"
	"github.com/grafana/dskit/services"
	"github.com/prometheus/client_golang/prometheus"
)

// buckets is the number of dskit's keys over which the entries are spread. With a single key, each read and write would
// copy all entries. With a key for each entry, dskit would keep a goroutine and two metrics for each.
const buckets = 256

func bucketOf(key string) string { return strconv.Itoa(int(crc32.ChecksumIEEE([]byte(key)) % buckets)) }

// bucket is a map in which the latest value of each key wins. dskit gossips only the entries that have changed.
type bucket map[string]stamped

type stamped struct {
	stamp int64
	value []byte
}

func (b bucket) Merge(other memberlist.Mergeable, _ bool) (memberlist.Mergeable, error) {
	change := bucket{}
	for key, entry := range other.(bucket) {
		if entry.stamp > b[key].stamp {
			b[key], change[key] = entry, entry
		}
	}
	if len(change) == 0 {
		return nil, nil
	}
	return change, nil
}

func (b bucket) MergeContent() []string                        { return slices.Collect(maps.Keys(b)) }
func (bucket) RemoveTombstones(time.Time) (total, removed int) { return 0, 0 }
func (b bucket) Clone() memberlist.Mergeable                   { return maps.Clone(b) } // values never change

// bucketCodec is a little shorter than protobuf, and compresses as the codecs of dskit do.
type bucketCodec struct {
	// While isMute is set, Encode fails, so that dskit gossips no write.
	isMute atomic.Bool
}

func (*bucketCodec) CodecID() string { return "b" }

func (c *bucketCodec) Encode(value any) ([]byte, error) {
	if c.isMute.Load() {
		return nil, errors.New("the member is mute")
	}
	var b []byte
	for key, entry := range value.(bucket) {
		b = append(binary.AppendUvarint(b, uint64(len(key))), key...)
		b = append(binary.AppendUvarint(b, uint64(len(entry.value))), entry.value...)
		b = binary.AppendUvarint(b, uint64(entry.stamp))
	}
	return snappy.Encode(nil, b), nil
}

// Decode trusts its input, which comes from Encode.
func (*bucketCodec) Decode(compressed []byte) (any, error) {
	b, err := snappy.Decode(nil, compressed)
	takeNumber := func() uint64 {
		number, n := binary.Uvarint(b)
		b = b[n:]
		return number
	}
	takeBytes := func() (content []byte) {
		n := takeNumber()
		content, b = b[:n], b[n:]
		return content
	}
	decoded := bucket{}
	for len(b) > 0 {
		key, value := takeBytes(), takeBytes()
		decoded[string(key)] = stamped{int64(takeNumber()), value}
	}
	return decoded, err
}

// dskitMember is a store of dskit with its default settings, on its TCP transport.
type dskitMember struct {
	ctx     context.Context
	kv      *memberlist.KV
	codec   bucketCodec
	metrics *prometheus.Registry
}

func dskitDefaults() (config memberlist.KVConfig) {
	flagext.DefaultValues(&config)
	return config
}

func (r *run) startDskit(name string, h *history, seeds ...string) member {
	m, config := &dskitMember{ctx: r.ctx, metrics: prometheus.NewRegistry()}, dskitDefaults()
	config.TCPTransport.BindAddrs, config.TCPTransport.BindPort = flagext.StringSlice{"127.0.0.1"}, 0
	config.NodeName, config.Codecs, config.JoinMembers = name, []codec.Codec{&m.codec}, seeds
	config.LeaveTimeout = time.Millisecond // all members stop at once, so none would hear of it
	m.kv = memberlist.NewKV(config, log.NewNopLogger(), addresses(seeds), m.metrics)
	check(services.StartAndAwaitRunning(r.ctx, m.kv))
	if h != nil {
		m.fill(h)
	}
	return m
}

// fill writes a state whose gossip is long over.
func (m *dskitMember) fill(h *history) {
	m.codec.isMute.Store(true)
	defer m.codec.isMute.Store(false)
	all := map[string]bucket{}
	for _, w := range h.live {
		key := keyOf(w.key)
		if all[bucketOf(key)] == nil {
			all[bucketOf(key)] = bucket{}
		}
		all[bucketOf(key)][key] = stamped{stamp + int64(w.version), valueOf(w.version, valueBytes)}
	}
	for name, b := range all {
		check(m.merge(name, b))
	}
}

func (m *dskitMember) merge(name string, b bucket) error {
	return m.kv.CAS(m.ctx, name, &m.codec, func(any) (any, bool, error) { return b, true, nil })
}

func (m *dskitMember) Set(key string, value []byte) error {
	return m.merge(bucketOf(key), bucket{key: {time.Now().UnixMilli(), value}})
}

func (m *dskitMember) Get(key string) ([]byte, bool) {
	b, _ := must(m.kv.Get(bucketOf(key), &m.codec)).(bucket)
	entry, ok := b[key]
	return entry.value, ok
}

func (m *dskitMember) address() string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(m.kv.GetListeningPort()))
}

func (m *dskitMember) join(address string) { must(m.kv.JoinMembers([]string{address})) }
func (m *dskitMember) members() int        { return int(m.metric("memberlist_client_cluster_members_count")) }
func (m *dskitMember) sent() float64       { return m.metric("memberlist_tcp_transport_sent_bytes_total") }
func (m *dskitMember) stop()               { check(services.StopAndAwaitTerminated(m.ctx, m.kv)) }

func (m *dskitMember) metric(name string) float64 {
	for _, family := range must(m.metrics.Gather()) {
		if family.GetName() == name {
			return family.GetMetric()[0].GetCounter().GetValue() + family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	panic("dskit has no metric " + name)
}

// addresses implements memberlist.DNSProvider for fixed addresses.
type addresses []string

func (addresses) Resolve(context.Context, []string) error { return nil }
func (a addresses) Addresses() []string                   { return a }
