package disk

import "testing"

func TestRoomIsInBytesAndCountsFreePages(t *testing.T) {
	const mib, tib = 1 << 20, 1 << 40
	for name, c := range map[string]struct {
		Space
		hasRoom, isLow bool
	}{
		"a huge volume that other files almost fill": {Space{Total: tib, Free: 1000 * mib, Used: mib}, true, false},
		"a huge store that almost fills its volume":  {Space{Total: tib, Free: tib / 20, Used: tib / 20 * 19}, true, true},
		"a huge store without room to delete":        {Space{Total: tib, Free: 1000 * mib, Used: tib - 1000*mib}, false, true},
		"an empty tiny volume":                       {Space{Total: 8 * mib, Free: 8 * mib}, true, false},
		"a store that has been emptied":              {Space{Total: 1000 * mib, Free: 60 * mib, Reusable: 900 * mib}, true, false},
		"free pages without space for the logs":      {Space{Total: 1000 * mib, Free: mib, Reusable: 900 * mib}, false, true},
	} {
		if (c.Room() > 0) != c.hasRoom || c.IsLow() != c.isLow {
			t.Errorf("%s has the room %d, and IsLow is %v", name, c.Room(), c.IsLow())
		}
	}
}
