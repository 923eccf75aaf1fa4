package typedmaps

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

// This file reads backups: all their maps for a restore, or one for an import or an export.

// Survey returns the members that run a map, and a map that has keys, if there is one.
func (s *Service) Survey(ctx context.Context) (members []string, filled *string, _ error) {
	catalog, err := s.completeCatalog(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, info := range catalog.Maps {
		members = append(members, info.Members...)
	}
	for _, name := range catalog.names() {
		page, err := s.Page(ctx, PageRequest{Target: Target{Map: name}, Limit: 1, Encoded: true})
		if err != nil {
			return nil, nil, fmt.Errorf("map %q: %w", name, err)
		} else if len(page.Entries) > 0 {
			filled = &name
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(members))), filled, nil
}

// CheckBackup reads a whole backup, and checks that the cluster runs each of its maps with a fitting type. If not, the error matches
// ErrBadRequest or ErrUnknownMap.
func (s *Service) CheckBackup(ctx context.Context, input io.Reader) (*backupfile.Checked, error) {
	file, err := backupfile.Open(input)
	if err != nil {
		return nil, errorf(ErrBadRequest, "%w", err)
	}
	checks := map[string]func(backupfile.Record) error{}
	for _, m := range file.Maps {
		err := s.through(ctx, Target{Map: m.Name}, func(r relay) (err error) {
			checks[m.Name], err = r.codec.checkFor(m, m.Name)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	checked, err := file.Check(func(r backupfile.Record) error { return checks[r.Map](r) })
	if err != nil {
		return nil, errorf(ErrBadRequest, "%w", err)
	}
	return checked, nil
}

// checkFor returns the check of the records of an exported map, for the map with a name and this codec.
func (c *Codec) checkFor(exported backupfile.Map, name string) (func(backupfile.Record) error, error) {
	checkType, err := exported.Fits(name, c.typeName(), c.types())
	return func(r backupfile.Record) error {
		if err := checkType(r.Message); err != nil {
			return err
		}
		_, err := c.record(entryOfRecord(r))
		return err
	}, err
}

func entryOfRecord(r backupfile.Record) Entry {
	return EncodedEntry(mapsv1.Record{Key: r.Key, Message: r.Message, Expires: r.Expires})
}

// Restore writes the keys of a checked backup into their maps.
func (s *Service) Restore(ctx context.Context, checked *backupfile.Checked, input io.Reader) error {
	var batch []Entry
	name, size := "", 0
	send := func() error {
		if len(batch) == 0 {
			return nil
		}
		_, err := s.Put(ctx, Target{Map: name}, slices.Values(batch))
		batch, size = batch[:0], 0
		return err
	}
	err := checked.Each(input, func(r backupfile.Record) error {
		if r.Map != name || len(batch) == putRecords || size > putBytes {
			if err := send(); err != nil {
				return err
			}
		}
		name, batch, size = r.Map, append(batch, entryOfRecord(r)), size+len(r.Message)
		return nil
	})
	if err != nil {
		return err
	}
	return send()
}

// BackedUpMap is one map of a checked backup.
type BackedUpMap struct {
	checked *backupfile.Checked
	backupfile.Map
}

// CheckBackedUpMap reads a whole backup, and checks its part for the map with a name. With a nil codec, it checks only the file.
func CheckBackedUpMap(input io.Reader, name string, codec *Codec) (m BackedUpMap, err error) {
	file, err := backupfile.Open(input)
	if err != nil {
		return m, err
	}
	if m.Map, err = file.MapFor(name); err != nil {
		return m, err
	}
	check := func(backupfile.Record) error { return nil }
	if codec != nil {
		if check, err = codec.checkFor(m.Map, name); err != nil {
			return m, err
		}
	}
	m.checked, err = file.Check(func(r backupfile.Record) error {
		if r.Map != m.Name {
			return nil
		}
		return check(r)
	})
	return m, err
}

// Codec returns the codec for the map's schema in the backup.
func (m BackedUpMap) Codec() (*Codec, error) { return newCodec(Schema{m.Type, m.Schema}) }

// Each reads the backup again, and passes on the map's entries with Encoded.
func (m BackedUpMap) Each(input io.Reader, use func(Entry) error) error {
	return m.checked.Each(input, func(r backupfile.Record) error {
		if r.Map != m.Name {
			return nil
		}
		return use(entryOfRecord(r))
	})
}
