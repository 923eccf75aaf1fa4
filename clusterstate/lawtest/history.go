package lawtest

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/state"
)

// history is one random test run for one field, started by field.check. Three members write the field and merge each
// other's states, without a network. After each step, the reads of the real handle (the generated accessor) must equal the
// reads of the naive model in model.go.
type history struct {
	// field is the field under test.
	*field
	random *rand.Rand
	// now is the simulated true time. Each step advances it by at most a millisecond.
	now time.Time
	// keys has the sorted map keys in use; functions take an index into it. A field that is not a map has one placeholder.
	keys []protoreflect.Value
	// members are the replicas.
	members [3]*member
	// log describes the steps so far, for the error of a failed run.
	log []string
}

// member is a real store with its model.
type member struct {
	// ledger has the data of the store. Merges go directly from ledger to ledger.
	ledger *ledger.Ledger
	// handle is the generated accessor of the field in that store.
	handle reflect.Value
	// model has seen the same writes as ledger.
	model model
	// now is the member's clock, which may be ahead of the true time.
	now func() time.Time
}

func newHistory(f *field, random *rand.Rand) *history {
	h := &history{
		field:  f,
		random: random,
		now:    time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).Add(-9 * time.Millisecond),
		keys:   make([]protoreflect.Value, 1),
	}
	if d := f.descriptor.MapKey(); d != nil {
		h.keys = []protoreflect.Value{randomScalar(random, d, h.now), randomScalar(random, d, h.now)}
		slices.SortFunc(h.keys, compareKeys)
		h.keys = slices.CompactFunc(h.keys, protoreflect.Value.Equal)
	}
	for i := range h.members {
		h.members[i] = h.newMember(time.Duration(random.IntN(4)) * time.Millisecond)
	}
	return h
}

func (h *history) newMember(clockError time.Duration) *member {
	m := &member{
		ledger: ledger.New(h.random.Uint64, math.MaxInt),
		model:  model{},
		now:    func() time.Time { return h.now.Add(clockError) },
	}
	var config clusterstate.Config
	private.Set(&config, inside.Options{Detached: &inside.Detached{Ledger: m.ledger, Clock: m.now}})
	store, _ := clusterstate.Open(nil, config) // it cannot fail
	m.handle = h.handle(store)
	return m
}

// run performs all steps, checks the laws of merging after every twentieth, and returns the first violation.
func (h *history) run() error {
	// A member with a later schema has written a further field.
	message := h.descriptor.ContainingMessage()
	later := ledger.Field{Type: state.TypeID(string(message.FullName())), Number: uint32(unusedNumber(message))}
	err := h.members[0].ledger.Write(0, ledger.Op{Field: later, Key: "later", Value: []byte("value")})
	for i := 0; i < steps && err == nil; i++ {
		err = h.step()
		if err == nil && i%20 == 19 {
			err = h.checkLaws()
		}
	}
	if err == nil && len(h.join(h.members[:]...).ledger.Snapshot().Get(later, "later")) != 1 {
		err = errors.New("a field that the schema lacks is lost")
	}
	if err != nil {
		return fmt.Errorf("%w, after:\n%s", err, strings.Join(h.log, "\n"))
	}
	return nil
}

// step changes a random member, and compares it with its model.
func (h *history) step() (err error) {
	h.now = h.now.Add(time.Duration(h.random.IntN(2)) * time.Millisecond)
	i := h.random.IntN(len(h.members))
	key := h.random.IntN(len(h.keys))
	m := h.members[i]
	note := func(format string, args ...any) {
		h.log = append(h.log, fmt.Sprintf("%s member %d: ", m.now().Format(time.StampMilli), i)+fmt.Sprintf(format, args...))
	}
	w := &write{key: key, writer: m.ledger.ID(), at: m.now()}
	switch choice, present := h.random.IntN(12), m.model.visible(h.field, key, m.now()); {
	case choice < 5:
		from := h.random.IntN(len(h.members))
		note("merge member %d", from)
		m.merge(h.members[from])
	case choice == 5:
		note("Remove key %d", key)
		err = errorOf(h.call(m, "Remove", key))
		m.model.remove(key)
	case h.isSum():
		w.sum = randomNumber(h.random)
		note("Add %d to key %d", w.sum, key)
		err = h.add(m, w, present)
	case choice == 6 && len(present) > 0:
		note("Set key %d to the result of Get", key)
		w.value = present[0].value
		w.text = present[0].text
		err = h.set(m, w, h.call(m, "Get", key)[0])
	default:
		w.value = h.randomValue(h.random, h.now)
		value := goValue(w.value, m.handle.MethodByName("Get").Type().Out(0))
		w.text = text(value)
		note("Set key %d to %s", key, w.text)
		err = h.set(m, w, value)
	}
	if err != nil {
		return err
	}
	return h.checkReads(m)
}

// set writes value to both the store and the model of m. A value above the field's size limit must be refused instead.
func (h *history) set(m *member, w *write, value reflect.Value) error {
	err := errorOf(h.call(m, "Set", w.key, value))
	if h.maxBytes == 0 || sizeOf(w.value) <= h.maxBytes {
		m.model.set(h.field, w)
		return err
	}
	if !errors.Is(err, clusterstate.ErrTooLarge) {
		return fmt.Errorf("a value above max_bytes has the error %v", err)
	}
	return nil
}

// add is set for a counter with some present additions. One that takes their sum beyond an int64 must be refused.
func (h *history) add(m *member, w *write, present []*write) error {
	var sum int64
	for _, other := range present {
		sum += other.sum
	}
	err := errorOf(h.call(m, "Add", w.key, reflect.ValueOf(w.sum)))
	if new(big.Int).Add(big.NewInt(sum), big.NewInt(w.sum)).IsInt64() {
		m.model[w] = false
		return err
	}
	if !errors.Is(err, clusterstate.ErrTooLarge) {
		return fmt.Errorf("an addition that overflows has the error %v", err)
	}
	return nil
}

// call calls a method of the handle.
func (h *history) call(m *member, name string, key int, args ...reflect.Value) []reflect.Value {
	if h.descriptor.IsMap() {
		args = slices.Insert(args, 0, reflect.ValueOf(h.keys[key].Interface()))
	}
	return m.handle.MethodByName(name).Call(args)
}

func errorOf(results []reflect.Value) error {
	err, _ := results[0].Interface().(error)
	return err
}

func (m *member) merge(other *member) {
	if err := m.ledger.Load(other.ledger.Everything()); err != nil {
		panic("BUG: " + err.Error()) // a whole state has no gap
	}
	m.model.merge(other.model)
}

// join returns a new member that has merged some others, in their order.
func (h *history) join(members ...*member) *member {
	joined := h.newMember(0)
	for _, m := range members {
		joined.merge(m)
	}
	return joined
}

// checkLaws checks that merging the present states of the members is commutative, associative and idempotent.
func (h *history) checkLaws() error {
	a, b, c := h.members[0], h.members[1], h.members[2]
	for _, law := range []struct {
		name        string
		left, right *member
	}{
		{"commutative", h.join(a, b), h.join(b, a)},
		{"associative", h.join(h.join(a, b), c), h.join(a, h.join(b, c))},
		{"idempotent", h.join(c, c), h.join(c)},
	} {
		left := h.reads(law.left)
		right := h.reads(law.right)
		if left != right || law.left.ledger.Fingerprint() != law.right.ledger.Fingerprint() {
			return fmt.Errorf("merging is not %s: the reads are %s and %s", law.name, left, right)
		}
		if err := h.checkReads(law.left); err != nil {
			return fmt.Errorf("in the test that merging is %s, %w", law.name, err)
		}
	}
	return nil
}

func (h *history) checkReads(m *member) error {
	if got, want := h.reads(m), h.modelReads(m); got != want {
		return fmt.Errorf("the reads are %s, and those of the model %s", got, want)
	}
	return nil
}

// reads returns, as text, the results of Get and Conflicts for each key, and the result of All.
func (h *history) reads(m *member) string {
	var get, conflicts, all []string
	for key := range h.keys {
		if results := h.call(m, "Get", key); h.isSum() || results[1].Bool() {
			get = append(get, fmt.Sprint(key, "=", text(results[0])))
		}
		if !h.isSum() {
			for _, value := range h.call(m, "Conflicts", key)[0].Seq2() {
				conflicts = append(conflicts, fmt.Sprint(key, "=", text(value)))
			}
		}
	}
	if h.descriptor.IsMap() {
		for key, value := range m.handle.MethodByName("All").Call(nil)[0].Seq2() {
			all = append(all, fmt.Sprint(slices.IndexFunc(h.keys, protoreflect.ValueOf(key.Interface()).Equal), "=", text(value)))
		}
	}
	return fmt.Sprint("Get", get, " Conflicts", conflicts, " All", all)
}

// modelReads returns the text that reads must return according to the model.
func (h *history) modelReads(m *member) string {
	var get, conflicts, all []string
	for key := range h.keys {
		writes := m.model.visible(h.field, key, m.now())
		var sum int64
		for _, w := range writes {
			sum += w.sum
			if len(writes) > 1 && !h.isSum() {
				conflicts = append(conflicts, fmt.Sprint(key, "=", w.text))
			}
		}
		if h.isSum() {
			get = append(get, fmt.Sprint(key, "=", sum))
		} else if len(writes) > 0 {
			get = append(get, fmt.Sprint(key, "=", writes[0].text))
		}
		if len(writes) > 0 && h.descriptor.IsMap() {
			all = append(all, get[len(get)-1])
		}
	}
	return fmt.Sprint("Get", get, " Conflicts", conflicts, " All", all)
}
