package diskstore

import (
	"encoding/binary"
	"os"

	"go.etcd.io/bbolt"
)

// pageCheck verifies the structure of a bbolt file before openDatabase opens it for writing.
//
// The file is an array of pages, and the ID of a page is its index. It begins with two meta pages, which point to the rest.
// Each bucket is a B+tree of branch pages, which point to their children, and leaf pages, which hold the data. The freelist
// is a page with the IDs of unused pages. A page whose contents are too large continues in overflow pages directly after it.
//
// Most damage makes bbolt panic, which catchDamage turns into an error. But with a cycle or an absurd length bbolt exhausts
// the memory, and with a wrong freelist it overwrites data. So pageCheck walks the freelist and the branches, and requires
// that each page they refer to exists and is referred to only once. bbolt's own Tx.Check is no substitute: it can exhaust the
// memory in the same way, and it reads all values.
type pageCheck struct {
	// file is the database, which the check reads directly instead of through bbolt's memory map.
	file      *os.File
	pageBytes int64
	// isSeen has an element for each page ID. It is true once the check has met a reference to that page.
	isSeen []bool
	// freePages is the length of the freelist, once that is checked.
	freePages int64
}

// The parts of bbolt's file format, version 2, that the check needs. Numbers have the byte order of the machine.
const (
	metaPages      = 2  // transactions write to the meta pages 0 and 1 in turn
	freelistOffset = 48 // where a meta page has the ID of the freelist
	pageIDBytes    = 8

	// The header of a page begins with the page's own ID.
	flagsOffset     = 8  // page.flags, in 2 bytes
	countOffset     = 10 // page.count, in 2 bytes
	overflowOffset  = 12 // the number of overflow pages, in 4 bytes
	pageHeaderBytes = 16

	// An item of a branch page has the position and length of a key, and then the ID of a child.
	childOffset     = 8
	branchItemBytes = 16

	// The values of page.flags.
	branchFlag   = 0x01
	leafFlag     = 0x02
	freelistFlag = 0x10

	// longCount as the count of a freelist means that the real count did not fit the header, and is in the first item.
	longCount = 0xffff
)

// page is a page as pageCheck.read returns it.
type page struct {
	// flags is the type of the page, such as branchFlag.
	flags uint16
	// count is the number of items according to the header, which may be damaged.
	count uint16
	// items has the bytes after the header, including the overflow pages. It is nil for a leaf.
	items []byte
}

// checkPages returns an error unless bbolt can safely open a file for writing. It also returns the size of the free pages.
func checkPages(name string) (freeBytes int64, err error) {
	file, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	if info.Size() == 0 {
		return 0, damagef("%s is empty", databaseName)
	}
	// Opening read-only is safe before the check: bbolt then reads only the meta pages, which have checksums.
	h, err := openHandle(name, bbolt.Options{ReadOnly: true})
	if err != nil {
		return 0, err
	}
	defer h.close()
	err = h.view(func(tx *bbolt.Tx) error {
		if info.Size() < tx.Size() {
			return damagef("%s has only %d of %d bytes", databaseName, info.Size(), tx.Size())
		}
		pageBytes := int64(h.bolt.Info().PageSize)
		c := &pageCheck{file: file, pageBytes: pageBytes, isSeen: make([]bool, tx.Size()/pageBytes)}
		err := c.run(tx)
		freeBytes = c.freePages * pageBytes
		return err
	})
	return freeBytes, err
}

// run checks the freelist, bbolt's root bucket, which lists the other buckets, and each bucket of the store.
func (c *pageCheck) run(tx *bbolt.Tx) error {
	if err := c.checkFreelist(int64(tx.ID() % metaPages)); err != nil {
		return err
	}
	if _, err := c.checkSubtree(uint64(tx.Cursor().Bucket().Root())); err != nil {
		return err
	}
	for _, name := range bucketsOf(tx) {
		bucket := tx.Bucket(name)
		if bucket == nil {
			return damagef("%s has no %s", databaseName, name)
		}
		if root := uint64(bucket.Root()); root != 0 { // a small bucket has no pages, and is stored in its parent's leaf
			if _, err := c.checkSubtree(root); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkFreelist marks the freelist to which a meta page points, and all pages on that list, as seen.
func (c *pageCheck) checkFreelist(metaPageID int64) error {
	var field [pageIDBytes]byte
	if _, err := c.file.ReadAt(field[:], metaPageID*c.pageBytes+freelistOffset); err != nil {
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
	count := uint64(p.count)
	items := p.items
	if count == longCount {
		count = binary.NativeEndian.Uint64(items)
		items = items[pageIDBytes:]
	}
	if count > uint64(len(items)/pageIDBytes) {
		return badPage(id)
	}
	c.freePages = int64(count)
	for i := range count {
		if err := c.markSeen(binary.NativeEndian.Uint64(items[pageIDBytes*i:])); err != nil {
			return err
		}
	}
	return nil
}

// checkSubtree marks a page and all pages below it as seen. All leaves of a B+tree are at the same depth. So if the first child
// of a branch is a leaf, the other children are marked without being read, which spares the check most of the file.
func (c *pageCheck) checkSubtree(id uint64) (isLeaf bool, err error) {
	p, err := c.read(id)
	if err != nil || p.flags == leafFlag {
		return true, err
	}
	if p.flags != branchFlag || p.count == 0 || int(p.count) > len(p.items)/branchItemBytes {
		return false, badPage(id)
	}
	childrenAreLeaves := false
	for i := range int(p.count) {
		child := binary.NativeEndian.Uint64(p.items[i*branchItemBytes+childOffset:])
		if childrenAreLeaves {
			err = c.markSeen(child)
		} else {
			childrenAreLeaves, err = c.checkSubtree(child)
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// read marks a page and its overflow pages as seen, and returns the page.
func (c *pageCheck) read(id uint64) (page, error) {
	if err := c.markSeen(id); err != nil {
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
	overflowPages := uint64(binary.NativeEndian.Uint32(header[overflowOffset:]))
	for i := range overflowPages {
		if err := c.markSeen(id + 1 + i); err != nil {
			return page{}, err
		}
	}
	p := page{
		flags: binary.NativeEndian.Uint16(header[flagsOffset:]),
		count: binary.NativeEndian.Uint16(header[countOffset:]),
	}
	if p.flags == leafFlag {
		return p, nil
	}
	p.items = make([]byte, int64(1+overflowPages)*c.pageBytes-pageHeaderBytes)
	_, err := c.file.ReadAt(p.items, offset+pageHeaderBytes)
	return p, err
}

// markSeen records a reference to a page. It fails for a meta page, a page beyond the end, and a page that was seen before.
func (c *pageCheck) markSeen(id uint64) error {
	if id < metaPages || id >= uint64(len(c.isSeen)) || c.isSeen[id] {
		return badPage(id)
	}
	c.isSeen[id] = true
	return nil
}

func badPage(id uint64) error { return damagef("page %d of %s is invalid", id, databaseName) }
