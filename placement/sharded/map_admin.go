package sharded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file lets operators use the maps of this member, through the admin API of any member. It serves the methods of package
// mapcalls. Values stay encoded here: the admin API converts them to and from JSON.

// adminMaps has the maps of one node.
type adminMaps struct {
	// byName has an adminMap for each name. A map that has stopped stays until another takes its name.
	byName sync.Map
}

// adminMap is a Map of any type.
type adminMap interface {
	describe() (d mapsv1.Description, isRunning bool)
	serveAdmin(ctx context.Context, method string, request *mapsv1.Request) (mapsv1.Response, error)
}

// offerToAdmin adds a started map to those of its node. The first map registers the methods.
func (m *Map[T]) offerToAdmin() error {
	fresh := &adminMaps{}
	all := nodeapi.Register(m.s.host, fresh)
	all.byName.Store(m.s.config.Placement.Name, adminMap(m))
	if all != fresh {
		return nil
	}
	reportcalls.Serve(m.s.host)
	err := m.s.node.HandleCalls(hearsay.Signature{Name: mapcalls.List}, all.list)
	for _, method := range []string{
		mapcalls.Schema, mapcalls.Get, mapcalls.Scan, mapcalls.Range, mapcalls.Poll, mapcalls.Put, mapcalls.PutIf, mapcalls.Delete, mapcalls.DeleteIf,
	} {
		err = cmp.Or(err, m.s.node.HandleCalls(hearsay.Signature{Name: method, Cancelable: true}, all.handler(method)))
	}
	return err
}

func (a *adminMaps) list(context.Context, []byte) ([]byte, error) {
	var response mapsv1.Response
	for _, m := range a.byName.Range {
		if d, isRunning := m.(adminMap).describe(); isRunning {
			response.Maps = append(response.Maps, d)
		}
	}
	slices.SortFunc(response.Maps, func(a, b mapsv1.Description) int { return cmp.Compare(a.Name, b.Name) })
	return response.AppendTo(nil), nil
}

// find returns the map of a request, or nil if it does not run here with the schema that the caller expects.
func (a *adminMaps) find(request *mapsv1.Request) adminMap {
	m, ok := a.byName.Load(request.Name)
	if !ok {
		return nil
	}
	if d, isRunning := m.(adminMap).describe(); !isRunning || d.SchemaHash != request.SchemaHash {
		return nil
	}
	return m.(adminMap)
}

var errMapStopped = hearsay.WithCode(errors.New("the member has stopped the map: try again"), mapcalls.CodeNotRunning)

// handler returns the handler of a method that is about one map.
func (a *adminMaps) handler(method string) hearsay.Handler {
	return func(ctx context.Context, encoded []byte) ([]byte, error) {
		var request mapsv1.Request
		if err := request.MergeWithin(encoded, new(mapcalls.Limits.Budget(len(encoded)))); err != nil {
			return nil, err
		}
		m := a.find(&request)
		if m == nil {
			return nil, errMapStopped
		}
		response, err := m.serveAdmin(ctx, method, &request)
		if err != nil && hearsay.CodeOf(err) != mapcalls.CodeUnconfirmed && a.find(&request) == nil {
			return nil, errMapStopped
		}
		return response.AppendTo(nil), err
	}
}

func (m *Map[T]) describe() (d mapsv1.Description, isRunning bool) {
	schema, name := m.codec.empty().ProtoDescriptor()
	p := m.s.config.Placement
	d = mapsv1.Description{
		Name: p.Name, Type: name, SchemaHash: wire.Key(name) ^ wire.Key(schema), Shards: uint32(p.Shards), Copies: uint32(p.Copies),
	}
	if err := m.s.binding.typeProblem(); err != nil {
		d.Problem = reasonOf(err)
	}
	return d, m.s.ctx.Err() == nil && !m.s.polls.haveEnded()
}

// adminCall is one call of an admin API.
type adminCall[T any] struct {
	m *Map[T]
	// mayHaveWritten is true once a write was confirmed, or has ended with an unknown outcome.
	mayHaveWritten atomic.Bool
}

func (m *Map[T]) serveAdmin(ctx context.Context, method string, request *mapsv1.Request) (response mapsv1.Response, err error) {
	c := &adminCall[T]{m: m}
	switch method {
	case mapcalls.Schema:
		schema, _ := m.codec.empty().ProtoDescriptor()
		rest := schema[min(request.Offset, uint32(len(schema))):]
		response.Schema = []byte(rest[:min(len(rest), fragmentBytes)])
	case mapcalls.Get:
		response.Records, err = c.get(ctx, request.Key)
	case mapcalls.Scan:
		response, err = c.scan(ctx, request.Shard, request.Key)
	case mapcalls.Put:
		response.Written, err = c.put(ctx, request.Records)
	case mapcalls.Delete:
		_, err = c.relay(ctx, deleteMethod, string(request.Key), nil)
	case mapcalls.Range:
		response, err = c.list(ctx, request)
	case mapcalls.Poll:
		response.Changes, err = leaseholders[T]{m, c.relay}.Poll(ctx, cmp.Or(request.Poll, &mapsv1.Poll{}))
	case mapcalls.PutIf:
		response, err = c.putIf(ctx, request)
	case mapcalls.DeleteIf:
		_, err = writeIf(ctx, c.relay, deleteIfMethod, string(request.Key), &shardedv1.MapPut{IfVersion: request.IfVersion})
	}
	if err == nil {
		return response, nil
	} else if err == ErrConflict {
		return response, hearsay.WithCode(err, mapcalls.CodeConflict)
	}
	err = errors.New(errortext.Cause(err).Error()) // drops the code of an interceptor, which could equal one of mapcalls
	if c.mayHaveWritten.Load() {
		err = hearsay.WithCode(err, mapcalls.CodeUnconfirmed)
	}
	return response, err
}

// relay makes a request of the map. The leaseholder sees this member as its caller, so a request of another member first
// passes the interceptors here, under that member's ID.
func (c *adminCall[T]) relay(ctx context.Context, method, key string, request []byte) (_ []byte, err error) {
	defer c.m.s.recoverInterceptor(&err)
	handler, _ := c.m.s.keyHandler(method)
	isWrite := !handler.isRead
	send := func(ctx context.Context, request []byte) ([]byte, error) {
		response, err := c.m.call(ctx, method, key, request)
		mayHaveRun := err == nil || errors.Is(err, ErrUnconfirmed)
		if isWrite && mayHaveRun {
			c.mayHaveWritten.Store(true)
		}
		return response, err
	}
	caller := hearsay.CallerID(ctx)
	if caller == c.m.s.node.ID() {
		return send(ctx, request)
	}
	return c.m.s.pipeline.HandleKeyed(ctx, hearsay.CallInfo{Method: method, Key: key, Incoming: true}, caller, send, request)
}

func (c *adminCall[T]) get(ctx context.Context, key []byte) ([]mapsv1.Record, error) {
	_, record, err := getStored(ctx, c.relay, string(key))
	if record == nil {
		return nil, err
	}
	return []mapsv1.Record{publicRecord(record)}, nil
}

// list returns as many records of a range as fit a response.
func (c *adminCall[T]) list(ctx context.Context, request *mapsv1.Request) (response mapsv1.Response, err error) {
	l := listing{
		span: Keys{Prefix: string(request.Prefix)}.span(), shards: request.Shards,
		limit: int(min(max(request.Limit, 1), pageKeys)), bytes: pageBytes, send: c.relay,
	}
	l.from = max(l.from, string(request.Key))
	if slices.ContainsFunc(l.shards, func(shard uint32) bool { return shard >= uint32(len(c.m.s.all)) }) {
		return response, errors.New("the map does not have these shards")
	}
	size := 0
	for record, err := range c.m.records(ctx, l) {
		if err != nil {
			return response, err
		}
		next := publicRecord(record)
		size += 1 + wire.SizeBytes(next.Size())
		if size > pageBytes && len(response.Records) > 0 {
			response.Next = next.Key
			return response, nil
		}
		response.Records = append(response.Records, next)
	}
	if len(response.Records) == l.limit {
		response.Next = []byte(successor(string(response.Records[l.limit-1].Key)))
	}
	return response, nil
}

// putIf skips a record that has expired, as put does.
func (c *adminCall[T]) putIf(ctx context.Context, request *mapsv1.Request) (response mapsv1.Response, _ error) {
	if len(request.Records) != 1 {
		return response, errors.New("a conditional put takes one record")
	}
	r := request.Records[0]
	record := &shardedv1.MapRecord{Key: r.Key, Message: r.Message, Expires: r.Expires}
	isExpired, err := c.m.isExpired(ctx, record)
	if err := cmp.Or(err, c.m.checkRecord(record)); err != nil || isExpired {
		return response, err
	}
	put := &shardedv1.MapPut{Message: r.Message, Expires: r.Expires, TTL: r.TTL, IfVersion: request.IfVersion}
	version, err := writeIf(ctx, c.relay, putIfMethod, string(r.Key), put)
	return mapsv1.Response{Written: 1, Version: uint64(version)}, err
}

func (c *adminCall[T]) scan(ctx context.Context, shard uint32, from []byte) (response mapsv1.Response, err error) {
	scan := shardedv1.MapScan{Shards: uint32(len(c.m.s.all)), From: from}
	if shard >= scan.Shards {
		return response, fmt.Errorf("the map has no shard %d", shard)
	}
	encoded, err := c.relay(ctx, scanMethod, strconv.Itoa(int(shard)), scan.AppendTo(nil))
	if err != nil {
		return response, err
	}
	page, err := decodePage(encoded)
	for i := range page.Records {
		response.Records = append(response.Records, publicRecord(&page.Records[i]))
	}
	response.Next = page.Next
	return response, err
}

func (c *adminCall[T]) put(ctx context.Context, records []mapsv1.Record) (written uint32, err error) {
	batch := c.m.beginPuts(ctx, c.relay)
	for _, r := range records {
		err = batch.add(&shardedv1.MapRecord{Key: r.Key, Message: r.Message, Expires: r.Expires}, time.Duration(r.TTL))
		if err != nil {
			break
		}
	}
	keys, err := batch.finish(err)
	if err != nil && c.m.s.ctx.Err() != nil { // a service that stops does not wait for its writes
		c.mayHaveWritten.Store(true)
	}
	return uint32(keys), err
}
