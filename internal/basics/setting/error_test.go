package setting

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
)

func TestOnlyMarkedNamesAreRenamed(t *testing.T) {
	err := Errorf("{KeyFile} = %s: %w: set {Insecure}, or use Keys", "{Insecure} KeyFile", fs.ErrNotExist)
	e, _ := errors.AsType[*Error](OfTransport("udp", err))
	if e.Setting != "KeyFile" || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%#v is not about KeyFile and a missing file", e)
	}
	for got, want := range map[string]string{
		e.Error():               "KeyFile = {Insecure} KeyFile: file does not exist: set Insecure, or use Keys",
		e.Text(strings.ToLower): "keyfile = {Insecure} KeyFile: file does not exist: set insecure, or use Keys",
		Wrap("/A%d", fs.ErrExist).(*Error).Text(strings.ToLower): "/a%d: file already exists",
		e.Predicate(strings.ToLower):                             "is {Insecure} KeyFile: file does not exist: set insecure, or use Keys",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
