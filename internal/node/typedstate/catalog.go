package typedstate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
)

// Catalog lists the fields. It asks all members anew, unless isLocal is true.
func (s *Service) Catalog(ctx context.Context, isLocal bool) (Catalog, error) {
	survey, err := s.survey(ctx, isLocal, 0)
	if err != nil {
		return Catalog{}, err
	}
	catalog, keys := Catalog{Fields: []FieldInfo{}, Gaps: slices.Clone(survey.gaps)}, s.store.Keys()
	undescribed := maps.Clone(keys)
	for _, typeID := range slices.Sorted(maps.Keys(survey.messages)) {
		m := survey.messages[typeID]
		catalog.Gaps = append(catalog.Gaps, m.gaps...)
		for _, info := range m.infos() {
			id := fieldstore.FieldID{Type: typeID, Number: info.Number}
			info.Keys = keys[id]
			catalog.Fields = append(catalog.Fields, info)
			delete(undescribed, id)
		}
	}
	for id, count := range undescribed {
		info := FieldInfo{Name: fmt.Sprintf("%d.%d", id.Type, id.Number), TypeID: id.Type, Number: id.Number, Status: StatusUnknown, Keys: count}
		if m := survey.messages[id.Type]; m != nil {
			info.Name = fmt.Sprintf("%s.%d", m.name, id.Number)
			if !isLocal && len(survey.gapsOf(m)) == 0 {
				info.Status = StatusDropped
			}
		}
		catalog.Fields = append(catalog.Fields, info)
	}
	slices.SortStableFunc(catalog.Fields, compareFields)
	return catalog, nil
}

// infos returns the widest descriptions of all fields, with the names of their first versions. They conflict if they share
// a number or a name.
func (m *message) infos() (all []FieldInfo) {
	versions := make(map[uint32][]*field)
	for _, f := range m.fields {
		versions[f.Number] = append(versions[f.Number], f)
	}
	names, numbers := make(map[string]int), make(map[uint32]int)
	for number := range versions {
		for _, f := range widest(versions[number]) {
			info, first := f.info(), f.included(versions[number])[0].info()
			info.Name, info.By, info.Expires = first.Name, first.By, first.Expires
			all = append(all, info)
			names[info.Name]++
			numbers[number]++
		}
	}
	for i, info := range all {
		if names[info.Name] > 1 || numbers[info.Number] > 1 {
			all[i].Status = StatusConflict
		}
	}
	return all
}

func compareFields(a, b FieldInfo) int {
	messageA, _ := splitName(a.Name)
	messageB, _ := splitName(b.Name)
	return cmp.Or(cmp.Compare(messageA, messageB), cmp.Compare(a.Number, b.Number))
}
