package sharded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/replicacalls"
	replicasv1 "github.com/hearsay-gossip/hearsay/internal/node/replicacalls/gen/hearsay/replicas/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file serves the decisions about replicas that only an operator can make. Findings name them as commands of "hearsay
// replicas", which calls the methods of package replicacalls.

// operatedServices has the services of one node. A method cannot be removed, so it goes to the latest service with its name.
type operatedServices struct {
	// byName has a *Service for each Placement.Name.
	byName sync.Map
}

// handleOperator registers the methods for operators, unless an earlier service with the same name has.
func (s *Service) handleOperator() error {
	all := nodeapi.Register(s.host, &operatedServices{})
	if _, isHandled := all.byName.Swap(s.config.Placement.Name, s); isHandled {
		return nil
	}
	return errors.Join(
		handleOperation(s, all, replicacalls.Begin, withCount((*Service).acceptLoss)),
		handleOperation(s, all, replicacalls.Adopt, withCount((*Service).adoptStore)),
		handleOperation(s, all, replicacalls.Export, (*Service).exportAbandoned),
		handleOperation(s, all, replicacalls.Discard, withCount((*Service).discardAbandoned)),
	)
}

func handleOperation[Request, Response any, P hearsay.Message[Request], Q hearsay.Message[Response]](
	s *Service, all *operatedServices, operation replicacalls.Operation,
	run func(*Service, context.Context, *Request) (*Response, error),
) error {
	name := s.config.Placement.Name
	method := hearsay.NewMethod[Request, Response, P, Q](operation.Of(name))
	return method.Handle(s.node, func(ctx context.Context, request *Request) (*Response, error) {
		found, _ := all.byName.Load(name)
		latest := found.(*Service)
		if latest.ctx.Err() != nil {
			return nil, errors.New("the member has stopped the service")
		}
		return run(latest, ctx, request)
	})
}

// withCount gives an operation that changes something the types of its method.
func withCount(
	run func(*Service, context.Context) (int64, error),
) func(*Service, context.Context, *wire.Empty) (*wire.Int64Value, error) {
	return func(s *Service, ctx context.Context, _ *wire.Empty) (*wire.Int64Value, error) {
		count, err := run(s, ctx)
		return &wire.Int64Value{Value: count}, err
	}
}

// acceptLoss lets the shards that wait go on without their data, and returns their number. It requires enough members for an
// in-sync set: the permission lasts for one tenure, and the arrival of further members would end that before it could serve.
func (s *Service) acceptLoss(context.Context) (count int64, err error) {
	has, needed := len(s.topology.Load().eligible), s.minReplicas()
	for _, sh := range s.all {
		sh.mu.Lock()
		switch t := sh.tenure; {
		case t == nil || t.phase != phaseWaiting: // there is nothing to accept
		case has < needed:
			err = fmt.Errorf("a shard needs %d members for its replicas, and the service has %d: start more, and run this command again", needed, has)
		default:
			t.mayBeginWithoutData = true
			count++
			sh.review()
		}
		sh.mu.Unlock()
	}
	return count, err
}

func (s *Service) adoptStore(context.Context) (count int64, err error) {
	if s.binding.tryAdopt() {
		return 1, nil
	}
	return 0, nil
}

// exportAbandoned returns the keys of the abandoned replicas from a position on. A page ends with its shard.
func (s *Service) exportAbandoned(ctx context.Context, from *replicasv1.Position) (*replicasv1.Page, error) {
	if !s.hasAbandoned() {
		return nil, errors.New("the member has no abandoned replica: hearsay doctor names the members that have one")
	}
	if len(from.Key) > 0 || from.Offset > 0 {
		if from.Shard >= uint32(len(s.all)) {
			return nil, fmt.Errorf("the service has no shard %d", from.Shard)
		}
		return s.all[from.Shard].exportPage(ctx, string(from.Key), from.Offset)
	}
	for _, sh := range s.all[min(from.Shard, uint32(len(s.all))):] {
		if sh.isAbandoned.Load() {
			return sh.exportPage(ctx, "", 0)
		}
	}
	return &replicasv1.Page{IsMap: s.isMap}, nil
}

// exportPage returns the keys of an abandoned replica from one on, without the first offset bytes of that key's value.
func (sh *shard) exportPage(ctx context.Context, from string, offset uint32) (*replicasv1.Page, error) {
	if err := sh.access.Acquire(ctx, sh.s.node, shared); err != nil {
		return nil, err
	}
	defer sh.access.Release(shared)
	if !sh.isAbandoned.Load() {
		return nil, fmt.Errorf("the replica of shard %d is not kept any more, or the member has restarted: export again", sh.number)
	}
	sh.mu.Lock()
	keys := sh.LeastKeys(from, pageKeys+1)
	sh.mu.Unlock()
	page := &replicasv1.Page{IsMap: sh.s.isMap, Next: &replicasv1.Position{Shard: uint32(sh.number) + 1}}
	size := 0
	for i, key := range keys {
		isFull := i == pageKeys || size+len(key) > exportPageBytes
		if isFull && i > 0 {
			page.Next = &replicasv1.Position{Shard: uint32(sh.number), Key: []byte(key)}
			break
		}
		record := sh.exportRecord(key)
		if record == nil {
			continue
		}
		var skipped uint32
		if key == from {
			skipped = min(offset, uint32(len(record.Value)))
		}
		rest := record.Value[skipped:]
		record.Value = rest[:min(len(rest), exportPageBytes)]
		page.Records = append(page.Records, *record)
		size += wire.SizeBytes(record.Size())
		if len(rest) > exportPageBytes {
			page.Next = &replicasv1.Position{Shard: uint32(sh.number), Key: record.Key, Offset: skipped + exportPageBytes}
			break
		}
	}
	return page, nil
}

// exportPageBytes is the size at which a page ends, and the largest part of a value. The rest of a call is for one more record
// and the next position.
const exportPageBytes = fragmentBytes / 3

// exportRecord reads a key. It returns nil if the key is deleted. The caller has access to the Store.
func (sh *shard) exportRecord(key string) *replicasv1.Record {
	sh.mu.Lock()
	e := sh.Get(key)
	sh.mu.Unlock()
	saved, err := sh.readValue(key)
	if err == nil && (saved == nil || sh.s.isMap && isPlaceholder(saved)) {
		return nil
	}
	record := &replicasv1.Record{Key: []byte(key), Value: bytes.Clone(saved), Expires: e.Expires}
	if err == nil && sh.s.isMap {
		value, decodeErr := decodeValue(record.Value)
		record.Value, err = value.Message, decodeErr
	}
	if err != nil {
		record.Value, record.Error = nil, reasonOf(err)
	}
	return record
}
