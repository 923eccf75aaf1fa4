package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// This file exports and imports a map. An import reads its file twice, to check all of it first without keeping it in memory.

// An import sends a request once it has this many entries, or bytes of keys and values.
const (
	mapBatchEntries = 512
	mapBatchBytes   = 512 << 10
)

// progressLines returns a Printf for lines of progress, which drops those that come too soon.
func progressLines(w io.Writer) func(format string, args ...any) {
	last := time.Now()
	return func(format string, args ...any) {
		if time.Since(last) >= importProgressInterval {
			last = time.Now()
			fmt.Fprintf(w, format+"\n", args...)
		}
	}
}

func mapExportCommand(h host) *cobra.Command {
	return newMapRun(h, &cobra.Command{
		Use:   "export MAP",
		Short: "Export a map as JSON",
		Long: `Prints one JSON object per line: the schema, each key with its value and expiry, and the number of
keys. A value with fields that the schema lacks also appears encoded, so nothing is lost. A long
export shows its progress on standard error.

The export has the map as it was at one instant, as "hearsay backup" would. It passes through a
temporary file, and nothing is printed if it fails.`,
		Example: "  hearsay map export links > links.ndjson",
	}, (*mapRun).export).command
}

func (m *mapRun) export(ctx context.Context, _ []string) error {
	stream, err := openBackup(ctx, m.node, typedmaps.BackupRequest{Map: &m.target.Map, Member: m.target.Member}, m.timeout)
	if err != nil {
		return err
	}
	defer stream.Close()
	kept, remove, err := createScratch()
	if err != nil {
		return err
	}
	defer remove()
	size := &exportCounter{progress: progressLines(m.command.ErrOrStderr())}
	saved, err := typedmaps.CheckBackedUpMap(io.TeeReader(stream, io.MultiWriter(kept, size)), m.target.Map, nil)
	if err != nil {
		return err
	}
	codec, err := saved.Codec()
	if err != nil {
		return err
	}
	out := bufio.NewWriter(m.command.OutOrStdout())
	file, err := typedmaps.BeginFile(terminal.Escaped(out), m.target.Map, codec)
	if err == nil {
		err = saved.Each(io.NewSectionReader(kept, 0, size.bytes), file.Add)
	}
	if err == nil {
		err = file.End()
	}
	return cmp.Or(err, out.Flush())
}

// exportCounter counts the bytes of an export.
type exportCounter struct {
	bytes    int64
	progress func(format string, args ...any)
}

// Write implements io.Writer.
func (w *exportCounter) Write(p []byte) (int, error) {
	w.bytes += int64(len(p))
	w.progress("exported %d KiB so far", w.bytes>>10)
	return len(p), nil
}

// createScratch returns a temporary file, which leaves no data behind if the command is killed.
func createScratch() (_ *os.File, remove func(), _ error) {
	file, err := safefile.CreateScratch("", "hearsay-map-")
	if err != nil {
		return nil, nil, fmt.Errorf("%w: set TMPDIR to a directory with room for the map", err)
	}
	return file, func() {
		_ = file.Close()
		_ = os.Remove(file.Name()) // Windows could not remove it while it was open
	}, nil
}

// mapImport is a run of "hearsay map import".
type mapImport struct {
	*mapRun
	isDryRun bool
	// keyFlag is the text of -key.
	keyFlag string
	// only is the key that it selects, or nil for all.
	only *typedmaps.Key
	// codec has the map's schema at the start.
	codec *typedmaps.Codec
	// backup is nil unless the file is a backup.
	backup   *typedmaps.BackedUpMap
	progress func(format string, args ...any)
	// totals is the output of -json.
	totals struct {
		// Keys counts the selected entries of the file.
		Keys int `json:"keys"`
		typedmaps.PutResult
	}
}

func mapImportCommand(h host) *cobra.Command {
	i := &mapImport{}
	i.mapRun = newMapRun(h, &cobra.Command{
		Use:   "import MAP FILE",
		Short: "Write the keys of an export, or of your own JSON",
		Long: `Writes the keys in FILE to a running map, and leaves all other keys alone. Each keeps its time of
expiry, and is skipped if that has passed. If FILE is "-", standard input is read, through a
temporary file.

FILE is the output of "hearsay map export" or "hearsay backup", or has objects like the following,
one after another or in an array. Of two with the same key, the later wins.

  {"key": "sale", "value": {"url": "https://example.com/sale"}, "ttl": "24h"}

The whole file is checked before the first write. A long import shows its progress on standard
error. If it fails, run it again.` + mapWriteHelp,
		Example: "  hearsay map import links links.ndjson\n  hearsay map import links links.ndjson -key docs\n" +
			"  gunzip -c links.ndjson.gz | hearsay map import links - -dry-run",
	}, func(_ *mapRun, ctx context.Context, operands []string) error { return i.run(ctx, operands[1]) })
	i.command.Flags().BoolVar(&i.isDryRun, "dry-run", false, "check FILE, but write nothing")
	i.command.Flags().BoolVar(&i.asJSON, "json", false, "print the totals as a JSON object")
	i.command.Flags().StringVar(&i.keyFlag, "key", "", "import only this `key` of FILE")
	return i.withKeyFlag()
}

// selectKey applies -key and -base64. The empty key is a key like any other.
func (i *mapImport) selectKey() error {
	if !i.command.Flags().Changed("key") {
		if i.isBase64 {
			return cli.Usagef("-base64 is for the value of -key: give both or neither")
		}
		return nil
	}
	request, err := i.parseKey(i.keyFlag)
	i.only = &request.Key
	return err
}

// read checks all entries of a file, and passes on the selected ones.
func (i *mapImport) read(ctx context.Context, file io.Reader, use func(typedmaps.Entry) error) error {
	selected := func(e typedmaps.Entry) error {
		if i.only != nil && !bytes.Equal(e.Bytes(), i.only.Bytes()) {
			return context.Cause(ctx)
		}
		return use(e)
	}
	if i.backup != nil {
		return i.backup.Each(file, selected)
	}
	return typedmaps.ReadFile(file, i.target.Map, i.codec, selected)
}

// check reads the input to its end, and counts the selected keys.
func (i *mapImport) check(ctx context.Context, input io.Reader, again *os.File) error {
	in := bufio.NewReader(input)
	if backupfile.Is(in) { // only its end tells which lines count
		backup, err := typedmaps.CheckBackedUpMap(in, i.target.Map, i.codec)
		if err != nil {
			return err
		}
		i.backup = &backup
		in.Reset(io.NewSectionReader(again, 0, math.MaxInt64))
	}
	return i.read(ctx, in, func(typedmaps.Entry) error {
		i.totals.Keys++
		i.progress("checked %d keys", i.totals.Keys)
		return context.Cause(ctx)
	})
}

func (i *mapImport) run(ctx context.Context, name string) (err error) {
	if err := i.selectKey(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx) // ends the copying of a stream
	defer cancel()
	i.progress = progressLines(i.command.ErrOrStderr())
	i.codec, err = i.maps.Codec(ctx, i.target)
	if err != nil {
		return err
	}
	if name == "-" {
		return i.fromStream(ctx, "standard input", i.command.InOrStdin())
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	switch info, err := file.Stat(); {
	case err != nil:
		return err
	case info.IsDir():
		return fmt.Errorf("%s is a directory: give a file with JSON", name)
	case !info.Mode().IsRegular():
		return i.fromStream(ctx, name, file)
	}
	return i.checkAndWrite(ctx, name, file, file)
}

// fromStream imports input that can be read only once.
func (i *mapImport) fromStream(ctx context.Context, name string, input io.Reader) error {
	kept, remove, err := createScratch()
	if err != nil {
		return err
	}
	defer remove()
	return i.checkAndWrite(ctx, name, io.TeeReader(interruptible(ctx, input), kept), kept)
}

// checkAndWrite checks the input, and then writes the entries of a file that has the same content by then.
func (i *mapImport) checkAndWrite(ctx context.Context, name string, input io.Reader, again *os.File) error {
	if err := i.check(ctx, input, again); err != nil {
		return fmt.Errorf("%s: %w\nnothing was written", name, err)
	}
	if i.only != nil && i.totals.Keys == 0 {
		return fmt.Errorf("%s has no key %.200q, so nothing was written: check the key, or use another export", name, i.only.Bytes())
	}
	if i.isDryRun {
		return i.printTotals()
	}
	checked, err := again.Seek(0, io.SeekCurrent)
	if err == nil {
		err = i.write(ctx, io.NewSectionReader(again, 0, checked))
	}
	if err == nil {
		return i.printTotals()
	}
	if i.totals.Written > 0 || mayHaveWritten(err) {
		return cli.WithCode(exitNotConverged, fmt.Sprintf("%v\n%d of %d keys are confirmed, and more may have been written: repeat the import",
			err, i.totals.Written, i.totals.Keys))
	}
	return err
}

func (i *mapImport) write(ctx context.Context, file io.Reader) error {
	var batch []typedmaps.Entry
	var size int
	send := func() error {
		result, err := i.maps.Put(ctx, typedmaps.PutRequest{Target: i.target, Entries: batch})
		i.totals.Written += result.Written
		i.totals.Expired += result.Expired
		i.progress("written %d of %d keys", i.totals.Written, i.totals.Keys)
		batch, size = nil, 0
		return err
	}
	err := i.read(ctx, file, func(e typedmaps.Entry) error {
		batch = append(batch, e)
		size += len(e.Bytes()) + len(e.Encoded)
		if len(batch) < mapBatchEntries && size < mapBatchBytes {
			return nil
		}
		return send()
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return send()
}

func (i *mapImport) printTotals() (err error) {
	switch stdout := i.command.OutOrStdout(); {
	case i.asJSON:
		err = printJSON(stdout, i.totals)
	case i.isDryRun:
		_, err = fmt.Fprintf(stdout, "dry run, nothing written: %d valid\n", i.totals.Keys)
	default:
		_, err = fmt.Fprintf(stdout, "imported: %d written, %d expired\n", i.totals.Written, i.totals.Expired)
	}
	return err
}
