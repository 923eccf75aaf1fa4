package diskstore

import "testing"

func TestSpaceOfDeletedValuesIsReusable(t *testing.T) {
	s, values := open(t, t.TempDir()), sized(200, 20_000)
	reusable := func() int64 {
		flush(engineOf(s))
		u := engineOf(s).database.usage.Load()
		return u.fileBytes - u.usedBytes()
	}
	must(t, write(s, values))
	if got := reusable(); got > 100_000 {
		t.Errorf("a store that has only grown has %d reusable bytes", got)
	}
	deletions := map[string][]byte{}
	for key := range values {
		if len(deletions) < 100 {
			deletions[key] = nil
		}
	}
	must(t, write(s, deletions))
	const deletedBytes = 100 * 2 * 20_000 // each value has an equal note
	for _, moment := range []string{"the deletion", "a restart"} {
		if got := reusable(); got < deletedBytes || got > deletedBytes*3/2 {
			t.Errorf("after %s, %d bytes are reusable", moment, got)
		}
		must(t, s.Close())
		s = open(t, s.dir)
	}
}
