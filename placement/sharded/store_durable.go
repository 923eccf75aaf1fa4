package sharded

// DurableStore is a Store whose data survives a restart of a member or of the whole cluster. It also stores notes,
// which are opaque metadata: key versions, recent tombstones, and which members have data.
//
// Handlers, Load and SetNote must not return until their write is durable, but need no shared transaction. Start
// reads all notes and calls Save for every key. Data without a note, such as imported data, is treated as older than
// any data with one.
//
// Before a service begins empty, it waits for members that may have data: without a limit for one that is reading its store in
// Start, and 60 s for one that has not called Start. So if a database takes more than a minute to open, open it before the node starts.
type DurableStore interface {
	Store
	// Keys returns the keys that have data.
	Keys() ([]string, error)
	// Notes returns all notes by their names.
	Notes() (map[string][]byte, error)
	// SetNote stores a note, or deletes it if given nil. A name can contain any bytes, and is one byte longer than its
	// key.
	SetNote(name string, note []byte) error
}

// BatchStore is a DurableStore that commits the data and notes of many keys at once. That is several times faster than a sync
// for each write.
//
// Handlers and Load change only its memory, where Save sees their writes at once. The service passes each change to Commit,
// and confirms nothing before that has returned. It does not call SetNote, and Start does not read the data of keys that
// have a note.
type BatchStore interface {
	DurableStore
	// Commit writes a batch atomically, and returns when it is durable. Calls do not overlap with each other, but with all
	// other methods. A key can have changed again since the batch was made, and Save must then keep returning the later
	// data. After an error, the next batch includes this one.
	Commit(Batch) error
}

// Batch is a group of writes to a [BatchStore]. A nil value is a deletion. Do not modify it.
type Batch struct {
	// Data has results of Store.Save, by key.
	Data map[string][]byte
	// Notes has notes, by name.
	Notes map[string][]byte
}
