package backupfile

import (
	"fmt"
	"io"
)

// Checked is a backup that has been read once, and is intact.
type Checked struct {
	Header
	// Keys counts the keys of each map, by its name.
	Keys map[string]int
	// last has the keys that were amended, each with its last record.
	last map[mapKey]lastRecord
}

type mapKey struct{ name, key string }

type lastRecord struct {
	line      int
	isRemoved bool
}

// Check reads the rest of a backup. check gets each record that has a value, whether or not it counts.
func (r *Reader) Check(check func(Record) error) (*Checked, error) {
	c := &Checked{Header: r.Header, Keys: map[string]int{}, last: map[mapKey]lastRecord{}}
	return c, r.Each(func(record Record) error {
		key := mapKey{record.Map, string(record.Key)}
		if _, wasAmended := c.last[key]; wasAmended || record.Amends {
			c.last[key] = lastRecord{r.number, record.IsRemoved}
		}
		if record.IsRemoved {
			c.Keys[record.Map]--
			return nil
		} else if !record.Amends {
			c.Keys[record.Map]++
		}
		if err := check(record); err != nil {
			return fmt.Errorf("line %d: key %.200q: %w", r.number, record.Key, err)
		}
		return nil
	})
}

// Each reads the same backup again, and passes on each key that exists, once.
func (c *Checked) Each(file io.Reader, use func(Record) error) error {
	r, err := Open(file)
	if err != nil {
		return err
	} else if r.ID != c.ID {
		return fmt.Errorf("the file has changed since it was checked: %w", ErrDamaged)
	}
	return r.Each(func(record Record) error {
		last, wasAmended := c.last[mapKey{record.Map, string(record.Key)}]
		if wasAmended && (last.line != r.number || last.isRemoved) {
			return nil
		}
		record.Amends = false
		return use(record)
	})
}
