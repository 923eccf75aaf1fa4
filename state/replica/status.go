package replica

import "slices"

// statusTable has the status of each member in the node's view. A replica needs that of a member without state only when its
// first write arrives, and many members never write a given type. So live members start in a sorted list, which takes a third of
// the memory of a map. The zero value is empty.
type statusTable struct {
	// listed has the sorted IDs of the members that are Alive and not in indexed.
	listed []string
	// indexed has all other members. The values are Alive and Died.
	indexed map[string]UpdateKind
}

// get returns Alive, Died or Hidden.
func (t *statusTable) get(id string) UpdateKind {
	if status, isIndexed := t.indexed[id]; isIndexed {
		return status
	}
	if _, isListed := slices.BinarySearch(t.listed, id); isListed {
		return Alive
	}
	return Hidden
}

// set stores Alive, Died or Hidden. With hasState, get finds the member in constant time, as each read of its state needs.
func (t *statusTable) set(id string, status UpdateKind, hasState bool) {
	belongsInList := status == Alive && !hasState
	at, isListed := slices.BinarySearch(t.listed, id)
	switch {
	case belongsInList && !isListed:
		t.listed = slices.Insert(t.listed, at, id)
	case isListed && !belongsInList:
		t.listed = slices.Delete(t.listed, at, at+1)
		if len(t.listed) < cap(t.listed)/4 {
			t.listed = append([]string(nil), t.listed...) // releases the room of the members that have moved
		}
	}
	if belongsInList || status == Hidden {
		delete(t.indexed, id)
		return
	}
	if t.indexed == nil {
		t.indexed = map[string]UpdateKind{}
	}
	t.indexed[id] = status
}
