package shardedtest

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// wordEnd ends each word. A word is the unique text that one Append or Put writes, and a value is a sequence of words.
const wordEnd = "."

// judge returns an error if the operations of one key are not linearizable outside its excuses: the intervals, which do not
// overlap, in which the key may lose changes. History.Check calls it. Package porcupine searches for an order of the
// operations that a single register could have run.
//
// A search through all orders takes exponential time in the number of concurrent operations, and one without a response
// is concurrent with all later ones. Four facts keep the search small, and change no verdict:
//
//   - Words are unique, so a read tells the value to which each of its words was appended. All values that no read has
//     shown are alike.
//   - An unanswered Append or Put has happened before the first read that shows it. If none does, it need not have happened.
//   - An unanswered Delete matters only where the key is found empty. So the register counts them, and uses one up there.
//   - The operations that depend on the same value can be put in a fixed order (turns.go).
func judge(records []*record, excuses []interval) error {
	sightings, err := sight(records)
	if err != nil {
		return err
	}
	order := turnsOf(records, sightings, excuses)
	var history []porcupine.Operation
	add := func(from, to time.Duration, s step) {
		history = append(history, porcupine.Operation{Input: s, Call: int64(from), Return: int64(to)})
	}
	for _, r := range records {
		seen := sightings[r.Word]
		switch {
		case r.outcome == done:
			add(r.from, r.to, order.keep(r, stepOf(r, sightings)))
		case r.outcome == perhaps && r.Kind == Delete:
			add(r.from, r.from, func(g register) (register, bool) {
				g.deletes++
				return g, true
			})
		case r.outcome == perhaps && seen != nil:
			add(r.from, seen.at, order.keep(r, stepOf(r, sightings)))
		}
	}
	for _, p := range excuses {
		add(p.from, p.from, func(g register) (register, bool) {
			g.isExcused = true
			return g, true
		})
		add(p.to, p.to, func(g register) (register, bool) {
			return register{value: anyEarlier, lostAt: p.to, deletes: g.deletes}, g.isExcused
		})
	}
	if !porcupine.CheckOperations(model, history) {
		return errors.New("no order of the operations explains the responses")
	}
	return nil
}

// sighting is what the reads have shown of a word.
type sighting struct {
	writer *record
	// before is the value to which the word was appended.
	before *sighting
	// at is the end of the first read that showed it.
	at time.Duration
}

// The judge represents a value by the sighting of its last word, by nil if it is empty, or by one of these placeholders.
var (
	// unseen stands for all values that no read has shown.
	unseen = &sighting{}
	// anyEarlier is the value after an excuse, until an operation shows it.
	anyEarlier = &sighting{}
)

// sight returns the sightings by word. It returns an error for a value that no loss of data explains.
func sight(records []*record) (map[string]*sighting, error) {
	writers, sightings := map[string]*record{}, map[string]*sighting{}
	for _, r := range records {
		if r.Word != "" {
			writers[r.Word] = r
		}
	}
	for _, r := range records {
		if r.Kind != Read || r.outcome != done {
			continue
		}
		var before *sighting
		for rest := r.value; rest != ""; {
			word := rest
			if i := strings.Index(rest, wordEnd); i >= 0 {
				word = rest[:i+1]
			}
			rest = rest[len(word):]
			writer, seen := writers[word], sightings[word]
			switch {
			case writer == nil || writer.from > r.to:
				return nil, fmt.Errorf("a read shows %s, which nobody had written to this key", shorten(word))
			case writer.outcome == notDone:
				return nil, fmt.Errorf("a read shows %q, although its client was told that nothing was done", word)
			case writer.Kind == Put && before != nil:
				return nil, fmt.Errorf("a read shows %q after other words, although it has replaced the value", word)
			case seen == nil:
				seen = &sighting{writer: writer, before: before, at: r.to}
				sightings[word] = seen
			case seen.before != before:
				return nil, fmt.Errorf("%q was appended twice: reads show it after different values", word)
			}
			seen.at = min(seen.at, r.to)
			before = seen
		}
	}
	return sightings, nil
}

// valueOf returns the value that a read has shown.
func valueOf(read *record, sightings map[string]*sighting) *sighting {
	words := strings.TrimSuffix(read.value, wordEnd)
	return sightings[read.value[strings.LastIndex(words, wordEnd)+1:]]
}

// register is the state of a key on a single machine.
type register struct {
	value *sighting
	// turn counts the operations in the value's fixed order (see turns) that have already run.
	turn int
	// lostAt is the end of the excuse, if value is anyEarlier.
	lostAt time.Duration
	// deletes is the number of unanswered deletes that can still take effect.
	deletes int
	// isExcused is true during an excuse, when every operation is possible.
	isExcused bool
}

// step is an operation. It returns the next state, and whether the operation is possible.
type step func(register) (register, bool)

var model = porcupine.Model{
	Init: func() any { return register{} },
	Step: func(state, input, _ any) (bool, any) {
		next, ok := input.(step)(state.(register))
		return ok, next
	},
}

// stepOf returns the step of an operation that has taken effect.
func stepOf(r *record, sightings map[string]*sighting) step {
	seen := sightings[r.Word]
	switch {
	case r.Kind == Read:
		value := valueOf(r, sightings)
		return func(g register) (register, bool) { return g.replace(value, value) }
	case r.Kind == Delete:
		return func(g register) (register, bool) { return g.set(nil), true }
	case seen == nil:
		return func(g register) (register, bool) { return g.set(unseen), true }
	case r.Kind == Put:
		return func(g register) (register, bool) { return g.set(seen), true }
	}
	return func(g register) (register, bool) { return g.replace(seen.before, seen) }
}

func (g register) set(value *sighting) register {
	if !g.isExcused {
		g.value = value
		g.lostAt = 0
	}
	return g
}

// replace changes the value from before to after, and reports whether the register can have had the value before.
func (g register) replace(before, after *sighting) (register, bool) {
	switch {
	case g.isExcused, g.value == before: // nothing needs explaining
	case g.value == anyEarlier && before == nil: // the excuse has lost all data
	case g.value == anyEarlier && before.writer.from <= g.lostAt: // it has brought back an earlier value
	case before == nil && g.deletes > 0: // a Delete without a response has taken effect
		g.deletes--
	default:
		return g, false
	}
	return g.set(after), true
}
