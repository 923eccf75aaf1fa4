package clusterstate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/state"
)

// This file restores backups into a running cluster. Merging an old state would change nothing, because later writes have
// overwritten it. So an import writes each key anew. planImport (import_plan.go) reads and checks the whole input, and
// writeImport then applies the plan in batches.

// ImportOptions configures [Store.Import]. The zero value imports every key, and keeps those that the input lacks.
type ImportOptions struct {
	// Prefix limits the import, including Replace, to the keys that begin with it, in all maps.
	Prefix string
	// Type limits the import, including Replace, to the message with this full name.
	Type string
	// Replace also removes the keys that the input lacks. An export of Consul replaces only hearsay.kv.v1.KV.
	Replace bool
	// DryRun makes all checks, and writes nothing.
	DryRun bool
	// Partial accepts what is intact of a truncated input or a damaged file. It cannot be combined with Replace.
	Partial bool
	// Wait is the number of members for [Store.Wait]. The default is 1 if this member has a file, and otherwise All.
	Wait int
	// OnChange is called for each key that differs, after the checks and before the first write. It may be nil, and runs on
	// the goroutine of Import without a lock.
	OnChange func(ImportChange)
	// OnProgress is called after each batch of writes, in the same way.
	OnProgress func(ImportResult)
	// Key, unless empty, is like Prefix, but selects no longer keys. It cannot be combined with Prefix.
	Key string
	// Whole says that the input is complete. Replace needs it unless the input shows that, as backups and exports do.
	Whole bool
}

func (o *ImportOptions) validate() error {
	switch {
	case o.Partial && o.Replace:
		return errors.New("a replacement would remove the keys that a partial input has lost: ask for only one of them")
	case o.Key != "" && o.Prefix != "":
		return errors.New("both a key and a prefix are given: give only one of them")
	case o.Wait < 0 && o.Wait != All:
		return fmt.Errorf("cannot wait for %d members: give at least 1, or clusterstate.All", o.Wait)
	}
	return nil
}

// selects reports whether a key matches Prefix, Key and Type.
func (o *ImportOptions) selects(at fieldKey) bool {
	if !strings.HasPrefix(at.key, o.Prefix) {
		return false
	}
	if o.Key != "" && at.key != o.Key {
		return false
	}
	return o.Type == "" || at.field.Type == state.TypeID(o.Type)
}

// ImportAction is what an import does to a key.
type ImportAction string

// The actions.
const (
	ImportAdds    ImportAction = "add"
	ImportChanges ImportAction = "change"
	ImportRemoves ImportAction = "remove"
	importKeeps   ImportAction = "keep"
)

// ImportChange is a key that an import changes. Type, Field and Key are as in [RawEntry].
type ImportChange struct {
	Action ImportAction `json:"action"`
	Type   uint32       `json:"type"`
	Field  uint32       `json:"field"`
	Key    []byte       `json:"key_base64"`
}

// ImportResult counts the keys of an import.
type ImportResult struct {
	// Added counts the keys that the store lacked before the import.
	Added int `json:"added"`
	// Changed counts the keys that had another value.
	Changed int `json:"changed"`
	// Unchanged counts the keys that already had the value of the input.
	Unchanged int `json:"unchanged"`
	// Removed counts the keys that the import removes.
	Removed int `json:"removed"`
	// Expired counts the keys that are treated as missing from the input, because their values have expired.
	Expired int `json:"expired"`
	// Written counts the keys that have been written or removed so far.
	Written int `json:"written"`
	// Warnings say what was left out of the input, or could not be checked.
	Warnings []string `json:"warnings,omitempty"`
}

// Total returns the value that Written has at the end of the import.
func (r ImportResult) Total() int { return r.Added + r.Changed + r.Unchanged + r.Removed }

// Import restores keys into the running cluster. input is the output of [Store.WriteBackup], "hearsay kv export" or
// "consul kv export", or a copy of the file of any cluster. It needs no schema, and keeps the selected keys in memory.
// It stops reading with [ErrFull] once they alone exceed Config.Memory. Concurrent calls each need that memory.
//
// Each key gets the value or the sum that it has in the input, whatever its merge rule. These are new writes, even for
// unchanged keys, so no earlier removal undoes them. An import can be repeated, but two members that import a counter
// concurrently double it.
//
// Import first checks the whole input, and that it fits Config.Memory. It then writes in batches, which readers see one
// by one and ctx no longer interrupts, and finally calls [Store.Wait]. Give ctx a timeout.
//
// After an error, the result's Written keys are not rolled back. The error can match those of writes and of Wait.
func (s *Store) Import(ctx context.Context, input io.Reader, options ImportOptions) (ImportResult, error) {
	plan, err := s.planImport(ctx, input, options)
	if err != nil {
		return ImportResult{}, fmt.Errorf("clusterstate: nothing was imported: %w", errortext.Cause(err))
	}
	plan.reportChanges()
	if options.DryRun {
		return plan.result, nil
	}
	if err := s.writeImport(plan); err != nil {
		return plan.result, fmt.Errorf("clusterstate: only %d of %d keys were imported, so repeat the import: %w",
			plan.result.Written, plan.result.Total(), errortext.Cause(err))
	}
	if err := s.waitUntilKept(ctx, s.importWait(options)); err != nil {
		return plan.result, fmt.Errorf(
			"clusterstate: the import has happened on this member and is not undone, but the wait has failed: %w", errortext.Cause(err))
	}
	return plan.result, nil
}

// importWait returns the argument for the Wait that ends an import.
func (s *Store) importWait(options ImportOptions) (members int) {
	switch {
	case options.Wait != 0:
		return options.Wait
	case s.config.File == "":
		return All
	}
	return 1
}

// A batch ends with the key that reaches one of these limits. They bound the time for which a batch holds the store's
// lock.
const (
	importBatchOps   = 4096
	importBatchBytes = ledger.MaxWriteBytes
)

func (s *Store) writeImport(plan *importPlan) error {
	for rest := plan.inWritingOrder(); len(rest) > 0; {
		ops, keys := nextImportBatch(rest)
		if err := s.writeImportBatch(ops); err != nil {
			return err
		}
		clear(rest[:keys]) // frees the input
		rest = rest[keys:]
		plan.result.Written += keys
		if plan.OnProgress != nil {
			plan.OnProgress(plan.result)
		}
	}
	return nil
}

// nextImportBatch returns the operations for the leading keys of rest, and the number of these keys.
func nextImportBatch(rest []*importKey) (ops []ledger.Op, keys int) {
	for bytes := 0; keys < len(rest) && len(ops) < importBatchOps && bytes < importBatchBytes; keys++ {
		for _, op := range rest[keys].ops() {
			ops = append(ops, op)
			bytes += len(op.Key) + len(op.Value)
		}
	}
	return ops, keys
}

func (s *Store) writeImportBatch(ops []ledger.Op) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkWritable(); err != nil {
		return err
	}
	defer s.propagate()
	return s.applyWith((*ledger.Ledger).Restore, ops)
}
