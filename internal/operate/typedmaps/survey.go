package typedmaps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

// This file finds the members that run a map. A survey is what all members have said about their maps at one time, and a
// relay is the member that routes a request to the leaseholders.

const (
	// askTimeout is how long a crashed member can delay a survey.
	askTimeout = 2 * time.Second
	// surveyAge is how long a survey is reused.
	surveyAge = 5 * time.Second
	// maxSchemaBytes limits one schema.
	maxSchemaBytes = 4 << 20
	// maxVersions limits the versions of one map that are compared, and the schemas that a Service keeps.
	maxVersions = 8
	// maxAttempts is the number of relays that one request tries.
	maxAttempts = 4
	// maxListed is the number of maps or members that an error names.
	maxListed = 8
)

// errRelayGone is the kind of an error after which another relay can get the request.
var errRelayGone = errors.New("the relay is gone")

// survey is immutable.
type survey struct {
	Catalog
	ended time.Time
}

// Catalog asks all members for their maps.
func (s *Service) Catalog(ctx context.Context, _ struct{}) (Catalog, error) {
	asking, cancel := s.node.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers, err := s.node.CallAll(asking, mapcalls.List, nil)
	if len(answers) == 0 || ctx.Err() != nil {
		return Catalog{}, cmp.Or(ctx.Err(), err)
	}
	catalog := catalogOf(answers)
	s.last.Store(&survey{catalog, s.node.Now()})
	return catalog, nil
}

func catalogOf(answers []hearsay.Answer[[]byte]) Catalog {
	catalog := Catalog{Maps: []Info{}}
	places := make(map[string]int) // the index in catalog.Maps, by encoded description
	for _, a := range answers {
		response, err := decodeAnswer(a)
		if err != nil {
			if !errors.Is(err, hearsay.ErrNoHandler) {
				catalog.Silent = append(catalog.Silent, a.Member)
			}
			continue
		}
		for _, d := range response.Maps {
			key := string(d.AppendTo(nil))
			if _, isKnown := places[key]; !isKnown {
				places[key] = len(catalog.Maps)
				catalog.Maps = append(catalog.Maps,
					Info{Name: d.Name, Type: d.Type, Shards: d.Shards, Copies: d.Copies, Problem: d.Problem, schemaHash: d.SchemaHash})
			}
			info := &catalog.Maps[places[key]]
			info.Members = append(info.Members, a.Member)
		}
	}
	slices.SortStableFunc(catalog.Maps, func(a, b Info) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(len(b.Members), len(a.Members)))
	})
	return catalog
}

func decodeAnswer(a hearsay.Answer[[]byte]) (response mapsv1.Response, err error) {
	if a.Err != nil {
		return response, a.Err
	}
	err = response.MergeWithin(a.Response, new(mapcalls.Limits.Budget(len(a.Response))))
	return response, err
}

// relay is a member that runs a map.
type relay struct {
	node   hearsay.AnyNode
	member string
	// info is the member's description of the map.
	info Info
	// codec has the member's schema.
	codec *Codec
}

// through runs an operation with a relay for a map. If the relay is gone, it asks the members anew, and tries another.
func (s *Service) through(ctx context.Context, t Target, operate func(relay) error) (err error) {
	for attempt := range maxAttempts {
		last := s.last.Load()
		isReused := attempt == 0 && last != nil && s.node.Now().Sub(last.ended).Abs() < surveyAge
		var catalog Catalog
		if isReused {
			catalog = last.Catalog
		} else if catalog, err = s.Catalog(ctx, struct{}{}); err != nil {
			return err
		}
		var r relay
		r, err = s.choose(ctx, catalog, t)
		if err == nil {
			err = operate(r)
		}
		isUnknown := errors.Is(err, ErrUnknownMap) || errors.Is(err, ErrBadRequest)
		mayBeNew := isReused && isUnknown // the map, or a field, may be newer than the survey
		if !mayBeNew && !errors.Is(err, errRelayGone) {
			break
		}
	}
	return err
}

// choose returns the node itself if it runs the map, so that no other member can change its JSON. Otherwise it returns a relay with
// the most common schema, or with one that only adds to it: in a rollout, the one with the new fields.
func (s *Service) choose(ctx context.Context, catalog Catalog, t Target) (best relay, err error) {
	relays, err := s.candidates(catalog, t)
	for _, r := range relays[:min(len(relays), maxVersions)] {
		r.codec, err = s.codecOf(ctx, r)
		if errors.Is(err, errRelayGone) {
			return relay{}, err
		}
		if err == nil && r.isBetterThan(best) {
			best = r
		}
		if best.member == s.node.ID() {
			break
		}
	}
	if best.codec == nil {
		return relay{}, err
	}
	return best, nil
}

// isBetterThan never prefers another number of shards: a member that differs from most in that is misconfigured.
func (r relay) isBetterThan(other relay) bool {
	if other.codec == nil {
		return true
	}
	if r.info.Shards != other.info.Shards {
		return false
	}
	return r.codec.value.Extends(other.codec.value) && !other.codec.value.Extends(r.codec.value)
}

// candidates returns one member for each version of a map, or else an error. The node itself comes first, and then the most common
// version. The relays have no codec yet.
func (s *Service) candidates(catalog Catalog, t Target) (relays []relay, problem error) {
	preferred := cmp.Or(t.Member, s.node.ID())
	for _, info := range catalog.Maps {
		hasPreferred := slices.Contains(info.Members, preferred)
		switch {
		case info.Name != t.Map, t.Member != "" && !hasPreferred: // not asked for
		case info.Problem != "":
			problem = fmt.Errorf("%q cannot use the map: %s", info.Members[0], info.Problem)
		case hasPreferred && (len(relays) == 0 || info.Shards == relays[0].info.Shards):
			relays = slices.Insert(relays, 0, relay{node: s.node, member: preferred, info: info})
		default:
			relays = append(relays, relay{node: s.node, member: info.Members[0], info: info})
		}
	}
	if len(relays) > 0 {
		return relays, nil
	}
	return nil, cmp.Or(problem, catalog.unknown(t))
}

// unknown returns the error for a target that is not in the catalog.
func (c Catalog) unknown(t Target) error {
	var names, members []string
	for _, info := range c.Maps {
		names = append(names, info.Name)
		if info.Name == t.Map {
			members = append(members, info.Members...)
		}
	}
	some := func(texts []string) []string { return texts[:min(len(texts), maxListed)] }
	if len(members) > 0 {
		return errorf(ErrUnknownMap, "%.200q does not run the map %.200q: choose a member such as %q", t.Member, t.Map, some(members))
	}
	remedy := "start its service"
	if len(names) > 0 {
		remedy = fmt.Sprintf("give a name such as %.200q, or %s", some(slices.Compact(names)), remedy)
	}
	if len(c.Silent) > 0 {
		remedy += fmt.Sprintf("; %q did not answer", some(c.Silent))
	}
	return errorf(ErrUnknownMap, "no member offers the map %.200q: %s", t.Map, remedy)
}

// codecOf returns the codec for the schema of a relay. It fetches each schema once.
func (s *Service) codecOf(ctx context.Context, r relay) (*Codec, error) {
	s.mu.Lock()
	codec := s.codecs[r.info.schemaHash]
	s.mu.Unlock()
	if codec != nil {
		return codec, nil
	}
	set, err := r.fetchSchema(ctx)
	if err != nil {
		return nil, err
	}
	codec, err = newCodec(Schema{r.info.Type, set})
	if err != nil {
		return nil, fmt.Errorf("%q: %w: generate its code again, and deploy it", r.member, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.codecs) == maxVersions {
		clear(s.codecs)
	}
	s.codecs[r.info.schemaHash] = codec
	return codec, nil
}

func (r relay) fetchSchema(ctx context.Context) (set []byte, _ error) {
	for len(set) <= maxSchemaBytes {
		response, err := r.call(ctx, mapcalls.Schema, mapsv1.Request{Offset: uint32(len(set))})
		if err != nil || len(response.Schema) == 0 {
			return set, err
		}
		set = append(set, response.Schema...)
	}
	return nil, fmt.Errorf("the schema of %q has more than %d MiB: move the map's message to a file of its own",
		r.member, maxSchemaBytes>>20)
}

// call calls a method of package mapcalls. The error of a write that may have happened is never errRelayGone, because
// repeating it could undo a later write.
func (r relay) call(ctx context.Context, method string, request mapsv1.Request) (mapsv1.Response, error) {
	request.Name = r.info.Name
	request.SchemaHash = r.info.schemaHash
	answers, err := r.node.Call(ctx, method, request.AppendTo(nil), r.member)
	if len(answers) == 0 {
		return mapsv1.Response{}, err
	}
	response, err := decodeAnswer(answers[0])
	_, hasAnswered := errors.AsType[*hearsay.HandlerError](err)
	isWrite := slices.Contains([]string{mapcalls.Put, mapcalls.PutIf, mapcalls.Delete, mapcalls.DeleteIf}, method)
	isNew := slices.Contains([]string{mapcalls.Range, mapcalls.Poll, mapcalls.PutIf, mapcalls.DeleteIf}, method)
	isWriteInDoubt := isWrite && !hasAnswered && !errors.Is(err, hearsay.ErrNotCalled)
	switch code := hearsay.CodeOf(err); {
	case err == nil:
		return response, nil
	case code == mapcalls.CodeConflict:
		return response, errorf(ErrConflict, "the key has another version, so nothing was written: read it again")
	case isNew && errors.Is(err, hearsay.ErrNoHandler): // or the member has restarted without the map
		return response, errorf(errors.Join(errRelayGone, mapcalls.ErrTooOld), "through %q: %v", r.member, mapcalls.ErrTooOld)
	case isWriteInDoubt, code == mapcalls.CodeUnconfirmed:
		return response, errorf(ErrUnconfirmed, "through %q: %v", r.member, err)
	case !hasAnswered, code == mapcalls.CodeNotRunning:
		return response, errorf(errRelayGone, "through %q: %v", r.member, err)
	}
	return response, fmt.Errorf("through %q: %v", r.member, err)
}
