package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

// checkout is a temporary folder with the Makefile and the scripts.
type checkout struct {
	t      *testing.T
	folder string
}

func newCheckout(t *testing.T) checkout {
	c := checkout{t, t.TempDir()}
	for _, name := range []string{"checker", "common", "compare", "extended", "race-packages", "required-root", "run", "soak", "step", "tag"} {
		c.write(".ci/"+name, manual.ReadFile(t, ".ci/"+name))
	}
	c.write("Makefile", manual.ReadFile(t, "Makefile"))
	c.write(".gitconfig", "[user]\nname = test\nemail = test@example.com\n")
	return c
}

func (c checkout) write(name, content string) {
	c.t.Helper()
	path := filepath.Join(c.folder, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
		c.t.Fatal(err)
	}
}

// expect runs a line of bash, whose output must match a pattern. It inherits no variables from a make that runs the test.
func (c checkout) expect(line string, code int, pattern string) {
	c.t.Helper()
	command := exec.Command("bash", "-c", line)
	command.Dir = c.folder
	command.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "GIT_CONFIG_GLOBAL=" + filepath.Join(c.folder, ".gitconfig")}
	output, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != code || !regexp.MustCompile("(?s)"+pattern).Match(output) {
		c.t.Fatalf("%s: %v, want the exit code %d and %q:\n%s", line, err, code, pattern, output)
	}
}
