package diskstore

import (
	"encoding/binary"
	"os"

	"go.etcd.io/bbolt"
)

// The parts of bbolt's file format, version 2, that the check needs. Numbers have the byte order of the machine.
const (
	pageHeaderBytes = 16 // ID (8), flags (2), count (2), number of further pages (4)
	branchItemBytes = 16 // place of the key (8), child (8)
	metaPages       = 2
	freelistOffset  = 48 // in a meta page

	branchFlag   = 0x01
	leafFlag     = 0x02
	freelistFlag = 0x10
	// longCount in a list of free pages means that its first item is the count.
	longCount = 0xffff
)

// pageCheck looks for the damage that guard cannot catch: with a cycle or an absurd length, bbolt exhausts the memory, and
// with a wrong list of free pages it overwrites data. bbolt's own check has the same weakness, and reads all values. This one
// reads only the branches and that list.
type pageCheck struct {
	file      *os.File
	pageBytes int64
	isClaimed []bool
}

type page struct {
	flags, count uint16
	items        []byte
}

// checkPages returns an error unless bbolt can safely open a file for writing.
func checkPages(name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if info.Size() == 0 {
		return damagef("%s is empty", treeName)
	}
	t, err := openBolt(name, bbolt.Options{ReadOnly: true}) // which reads only the meta pages, and they have checksums
	if err != nil {
		return err
	}
	defer t.db.Close()
	return t.view(func(tx *bbolt.Tx) error {
		if info.Size() < tx.Size() {
			return damagef("%s has only %d of %d bytes", treeName, info.Size(), tx.Size())
		}
		pageBytes := int64(t.db.Info().PageSize)
		return pageCheck{file, pageBytes, make([]bool, tx.Size()/pageBytes)}.run(tx)
	})
}

func (c pageCheck) run(tx *bbolt.Tx) error {
	if err := c.checkFreelist(int64(tx.ID() % metaPages)); err != nil {
		return err
	}
	if _, err := c.checkSubtree(uint64(tx.Cursor().Bucket().Root())); err != nil {
		return err
	}
	for _, name := range allBuckets {
		bucket := tx.Bucket(name)
		if bucket == nil {
			return damagef("%s has no %s", treeName, name)
		}
		if root := uint64(bucket.Root()); root != 0 {
			if _, err := c.checkSubtree(root); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c pageCheck) checkFreelist(meta int64) error {
	var field [8]byte
	if _, err := c.file.ReadAt(field[:], meta*c.pageBytes+freelistOffset); err != nil {
		return err
	}
	id := binary.NativeEndian.Uint64(field[:])
	p, err := c.read(id)
	if err != nil {
		return err
	}
	if p.flags != freelistFlag {
		return badPage(id)
	}
	count, items := uint64(p.count), p.items
	if count == longCount {
		count, items = binary.NativeEndian.Uint64(items), items[8:]
	}
	if count > uint64(len(items)/8) {
		return badPage(id)
	}
	for i := range count {
		if err := c.claim(binary.NativeEndian.Uint64(items[8*i:])); err != nil {
			return err
		}
	}
	return nil
}

// checkSubtree claims a page and those below it. The siblings of a leaf are leaves, and are not read.
func (c pageCheck) checkSubtree(id uint64) (isLeaf bool, err error) {
	p, err := c.read(id)
	if err != nil || p.flags == leafFlag {
		return true, err
	}
	if p.flags != branchFlag || p.count == 0 || int(p.count) > len(p.items)/branchItemBytes {
		return false, badPage(id)
	}
	hasLeaves := false
	for i := 0; i < int(p.count) && err == nil; i++ {
		if child := binary.NativeEndian.Uint64(p.items[i*branchItemBytes+8:]); hasLeaves {
			err = c.claim(child)
		} else {
			hasLeaves, err = c.checkSubtree(child)
		}
	}
	return false, err
}

// read claims a page and returns it, without the items if it is a leaf.
func (c pageCheck) read(id uint64) (page, error) {
	if err := c.claim(id); err != nil {
		return page{}, err
	}
	var header [pageHeaderBytes]byte
	offset := int64(id) * c.pageBytes
	if _, err := c.file.ReadAt(header[:], offset); err != nil {
		return page{}, err
	}
	if binary.NativeEndian.Uint64(header[:]) != id {
		return page{}, badPage(id)
	}
	further := uint64(binary.NativeEndian.Uint32(header[12:]))
	for i := range further {
		if err := c.claim(id + 1 + i); err != nil {
			return page{}, err
		}
	}
	p := page{flags: binary.NativeEndian.Uint16(header[8:]), count: binary.NativeEndian.Uint16(header[10:])}
	if p.flags == leafFlag {
		return p, nil
	}
	p.items = make([]byte, int64(1+further)*c.pageBytes-pageHeaderBytes)
	_, err := c.file.ReadAt(p.items, offset+pageHeaderBytes)
	return p, err
}

// claim fails unless a page exists, and has no other use.
func (c pageCheck) claim(id uint64) error {
	if id < metaPages || id >= uint64(len(c.isClaimed)) || c.isClaimed[id] {
		return badPage(id)
	}
	c.isClaimed[id] = true
	return nil
}

func badPage(id uint64) error { return damagef("page %d of %s is invalid", id, treeName) }
