package sharded

import (
	"cmp"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// addUnique makes the words of the client's map unique.
func (c *mapCluster) addUnique() *Unique[word] {
	c.t.Helper()
	unique, err := NewUnique(c.words, c.addMap("claims", 2), (*word).GetValue)
	c.check(err)
	return unique
}

// setUnique gives a key a text that no other has. It calls afterClaim before each attempt to write the key.
func (c *mapCluster) setUnique(unique *Unique[word], key, text string, afterClaim func()) error {
	return c.words.Modify(c.ctx, key, func(item *Item[word]) error {
		item.Value = &word{Value: text}
		err := unique.Claim(c.ctx, item)
		if err == nil {
			afterClaim()
		}
		return err
	})
}

func TestClaimCountsWhileItsKeyHasTheText(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	unique := c.addUnique()
	set := func(key, text string) error {
		return c.try(func() error { return c.setUnique(unique, key, text, func() {}) })
	}
	c.check(errors.Join(set("b", ""), set("a", "ada"), set("a", "ada")))
	for _, key := range []string{"b", "new"} {
		if err := set(key, "ada"); !errors.Is(err, ErrTaken) {
			t.Errorf("a second claim, by %s, gives %v", key, err)
		}
	}
	if err := c.try(func() error { _, err := c.words.Get(c.ctx, "new"); return err }); err != ErrNotFound {
		t.Errorf("a get of the key that was refused gives %v", err)
	}
	c.check(errors.Join(set("a", "eve"), set("b", "ada"), c.remove("a"), set("b", "eve")))
}

// abandonAddition leaves a key as the crash of a member does between Claim and the write.
func (c *mapCluster) abandonAddition(unique *Unique[word], key string) {
	c.t.Helper()
	crash := errors.New("crash")
	err := c.modify(key, func(item *Item[word]) error {
		item.Value = &word{Value: "text of " + key}
		return cmp.Or(unique.Claim(c.ctx, item), crash)
	})
	if err != crash {
		c.t.Fatal(err)
	}
}

func TestUnfinishedAdditionIsInvisible(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	unique := c.addUnique()
	feed := c.follow("")
	c.run(time.Second)
	c.abandonAddition(unique, "a")
	c.want("a", absent)
	if listed, exported := c.keysOf(Keys{}), c.valuesOf(c.export(c.words)); len(listed)+len(exported) > 0 {
		t.Errorf("the map lists %q, and exports %q", listed, exported)
	}
	sh := c.services[c.hosts[0].ID()].shardOf("a")
	if saved, _ := sh.readValue("a"); saved == nil || sh.exportRecord("a") != nil {
		t.Errorf("a replica stores %q, and exports %v", saved, sh.exportRecord("a"))
	}
	feed.want(2*placeholderTTL, "complete")
}

func TestAnyWriteOutlastsAnUnfinishedAddition(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	unique := c.addUnique()
	fill := func(item *Item[word]) error {
		if item.Value != nil || item.Version != 0 || item.TTL != 0 {
			t.Errorf("the missing key has the item %+v", item)
		}
		item.Value = &word{Value: "ada"}
		return nil
	}
	c.onCustom = func(item *Item[word]) (*word, error) { return nil, fill(item) }
	writes := map[string]func(key string) error{
		"Claim": func(key string) error {
			return c.try(func() error { return c.setUnique(unique, key, "ada", func() {}) })
		},
		"Modify": func(key string) error { return c.modify(key, fill) },
		"Update": func(key string) error { return c.update(c.custom, key) },
		"Create": func(key string) error { _, err := c.create(key, "ada", 0); return err },
		"PutIf":  func(key string) error { _, err := c.putIf(key, "ada", 0, 0); return err },
	}
	for _, key := range slices.Sorted(maps.Keys(writes)) {
		c.abandonAddition(unique, key)
		c.check(writes[key](key))
	}
	c.run(2 * placeholderTTL)
	for _, key := range slices.Sorted(maps.Keys(writes)) {
		c.want(key, "ada")
	}
}

func TestClaimKeepsTheExpiryOfAnEmptyValue(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	unique := c.addUnique()
	c.check(c.put("a", "", 10*time.Second))
	c.check(c.try(func() error { return c.setUnique(unique, "a", "ada", func() {}) }))
	c.want("a", "ada")
	c.run(20 * time.Second)
	c.want("a", absent)
}

func TestClaimRefusesAnItemFromElsewhere(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	unique, other := c.addUnique(), c.addMap("other", 2)
	claim := func(item *Item[word]) error {
		item.Value = &word{Value: "ada"}
		return unique.Claim(c.ctx, item)
	}
	c.in(c.client, func() {
		for _, err := range []error{claim(&Item[word]{Key: "a"}), other.Modify(c.ctx, "a", claim)} {
			if err == nil || !strings.Contains(err.Error(), "function of Modify") {
				t.Errorf("Claim gives %v", err)
			}
		}
	})
}

func TestModifyRefusesATextThatClaimHasNotGranted(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	unique := c.addUnique()
	c.check(c.try(func() error { return c.setUnique(unique, "owner", "ada", func() {}) }))
	for _, claimed := range []*word{{Value: "Ada"}, {Value: "ada"}, {}, nil} {
		err := c.modify("a", func(item *Item[word]) error {
			item.Value = claimed
			_ = unique.Claim(c.ctx, item) // the mistake of a program
			item.Value = &word{Value: "ada"}
			return nil
		})
		if err == nil || !strings.Contains(err.Error(), "unclaimed text") {
			t.Errorf("after a claim of %v, the write gives %v", claimed, err)
		}
		c.want("a", absent)
	}
}

func TestSlowAdditionsOfOneKeyLetTheFirstWin(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	unique := c.addUnique()
	endings := c.burst([]string{"ada", "eve"}, func(text string) error {
		if text == "eve" {
			sleep(c.client, 500*time.Millisecond)
		}
		return c.setUnique(unique, "a", text, func() { sleep(c.client, time.Second) })
	})
	c.finish(endings, 2)
	if took := endings["ada"].took; took > 1500*time.Millisecond {
		t.Errorf("the first addition took %v", took)
	}
}

// Writers compete for few keys and texts, stall at random, and delete what they have written.
func TestRivalsNeverShareAText(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := deployMap(t, 3, inMemory)
	unique, keys := c.addUnique(), numberedKeys(4)
	random, written := rand.New(rand.NewPCG(testenv.Seed(1), 0)), 0
	stall := func() { sleep(c.client, time.Duration(random.IntN(30))*time.Millisecond) }
	writers := numberedKeys(6)
	endings := c.burst(writers, func(string) error {
		for range 150 {
			key := keys[random.IntN(len(keys))]
			switch err := c.setUnique(unique, key, []string{"ada", "eve"}[random.IntN(2)], stall); {
			case errors.Is(err, ErrTaken):
			case err != nil:
				return err
			default:
				written++
				c.wantUniqueTexts(keys)
				stall()
				if err := c.words.Delete(c.ctx, key); err != nil {
					return err
				}
			}
		}
		return nil
	})
	for begin := c.Now(); len(endings) < len(writers) && c.Now()-begin < 10*time.Minute; {
		c.run(time.Second)
	}
	c.finish(endings, len(writers))
	if written < 100 {
		t.Errorf("only %d writes have succeeded", written)
	}
}

// wantUniqueTexts reads the store of each key's leaseholder, all at one instant of the simulation.
func (c *mapCluster) wantUniqueTexts(keys []string) {
	owners := map[string]string{}
	for _, key := range keys {
		saved, _ := c.services[c.words.Shards().Owner([]byte(key))].store.Save(key)
		if v, _ := decodeValue(saved); len(v.Message) > 0 {
			if other, isTaken := owners[string(v.Message)]; isTaken {
				c.t.Errorf("%v: %s and %s both have %q", c.Now(), other, key, v.Message)
			}
			owners[string(v.Message)] = key
		}
	}
}

// A new key has the claim, and stalls before its write, until another has taken the text.
func TestClaimStopsALateWrite(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	unique := c.addUnique()
	overtake := func() {
		if err := c.setUnique(unique, "quick", "ada", func() {}); err != nil {
			t.Error(err)
		}
	}
	if err := c.try(func() error { return c.setUnique(unique, "slow", "ada", overtake) }); !errors.Is(err, ErrTaken) {
		t.Errorf("the late write gives %v", err)
	}
	c.want("slow", absent)
	c.want("quick", "ada")
}

func TestMapOfClaimsServesOneField(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	_, err := NewUnique(c.addMap("other", 2), c.addUnique().claims, (*word).GetValue)
	if err == nil || !strings.Contains(err.Error(), "give each field its own") {
		t.Errorf("a second field gives %v", err)
	}
}

func TestUniqueFindsOnlyTheKeyThatHasTheText(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	unique := c.addUnique()
	for _, write := range [][2]string{{"a", "former"}, {"a", "ada"}, {"b", "deleted"}} {
		c.check(c.try(func() error { return c.setUnique(unique, write[0], write[1], func() {}) }))
	}
	c.check(c.remove("b"))
	c.abandonAddition(unique, "c")
	c.in(c.client, func() {
		if item, err := unique.Get(c.ctx, "ada"); err != nil || item.Key != "a" || item.Value.Value != "ada" {
			t.Errorf("the text of a key gives %+v, %v", item, err)
		}
		for _, text := range []string{"former", "deleted", "text of c", "unknown", ""} {
			if item, err := unique.Get(c.ctx, text); err != ErrNotFound {
				t.Errorf("%q gives %+v, %v", text, item, err)
			}
		}
	})
}

// Each rival can stop the write of the one before it, so they must get out of each other's way, however long an attempt takes.
func TestRivalsForATextFindOneWinner(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, race := range []struct {
		rivals        int
		latency, work time.Duration
	}{
		{2, time.Millisecond, time.Second},
		{5, time.Millisecond, time.Second},
		{5, 25 * time.Millisecond, 200 * time.Millisecond},
		{20, 25 * time.Millisecond, 200 * time.Millisecond},
		{60, time.Millisecond, 10 * time.Millisecond},
	} {
		c := deployMap(t, 3, inMemory)
		unique, keys := c.addUnique(), numberedKeys(race.rivals)
		c.SetLink(nil, nil, sim.Link{Latency: race.latency, Spread: race.latency / 5})
		for _, text := range []string{"for new keys", "for keys that exist"} {
			endings := c.burst(keys, func(key string) error {
				return c.setUnique(unique, key, text, func() { sleep(c.client, race.work) })
			})
			c.until(func() bool { return len(endings) == len(keys) })
			winners := 0
			for _, key := range keys {
				if err := endings[key].err; err == nil {
					winners++
				} else if !errors.Is(err, ErrTaken) {
					t.Errorf("%+v, %s: %s gets %v after %v", race, text, key, err, endings[key].took)
				}
				c.check(c.put(key, "", 0))
			}
			if winners != 1 {
				t.Errorf("%+v, %s: %d rivals have won", race, text, winners)
			}
		}
	}
}
