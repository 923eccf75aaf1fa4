package discovery

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

// maxFileBytes is the greatest size of a file: about 40,000 lines.
const maxFileBytes = 1 << 20

// File is a resolver that reads seeds from a text file. Each line contains seeds
// in the format of DNS.Names, separated by commas or spaces. Text after a # is a comment, and empty lines
// are ignored.
//
// The file may change while the node runs. To replace it, write a new file and
// rename it, so that the node never reads an incomplete file.
type File struct {
	// Path is the path of the file, which may have up to 1 MiB. Required.
	Path string
	// Port is the port of seeds without one. By default, each seed needs a port.
	Port uint16
	// Lookup looks up the names. The default is net.DefaultResolver.
	Lookup Lookup
}

// Resolve implements Resolver. It reads the file again at each call. An invalid
// line causes an error with the line number, and Resolve still returns the
// addresses of the others.
func (f File) Resolve(ctx context.Context) ([]netip.AddrPort, error) {
	text, err := smallfile.ReadText(f.Path, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("discovery: seeds file: %w", err)
	}
	type entry struct {
		line int
		name string
	}
	var entries []entry
	var unclear []error
	line := 0
	for content := range strings.Lines(string(text)) {
		line++
		seeds := notation.Line(content)
		if strings.Contains(seeds, ";") { // the rest may be a comment, or further seeds
			unclear = append(unclear, fmt.Errorf("%s:%d: the line has a semicolon: begin a comment with #, and separate seeds by commas", f.Path, line))
			continue
		}
		for _, name := range notation.Words(seeds) {
			if f.Port != 0 {
				name = WithPort(name, f.Port)
			}
			entries = append(entries, entry{line, name})
		}
	}
	addresses, err := resolveAll(len(entries), func(i int) ([]netip.AddrPort, error) {
		found, err := resolveName(ctx, f.Lookup, entries[i].name)
		if err != nil {
			err = fmt.Errorf("%s:%d: %w", f.Path, entries[i].line, err)
		}
		return found, err
	})
	return addresses, errortext.Join(append(unclear, err)...)
}
