package multi

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/transport"
)

// withFiles counts how often it is asked to read its files.
type withFiles struct {
	transport.Transport
	reloads int
}

func (w *withFiles) ReloadFiles() { w.reloads++ }

func TestEachPartWithFilesReloadsThem(t *testing.T) {
	var first, last withFiles
	withoutFiles := struct{ transport.Transport }{}
	combined := Transport{parts: []part{{Transport: &first}, {Transport: withoutFiles}, {Transport: &last}}}
	combined.ReloadFiles()
	if first.reloads != 1 || last.reloads != 1 {
		t.Errorf("%d and %d reloads", first.reloads, last.reloads)
	}
}
