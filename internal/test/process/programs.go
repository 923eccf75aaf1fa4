package process

import (
	"fmt"
	"os"
	"os/exec"
)

// Build runs "go build" in a folder. output is the absolute path of the program, or of a folder for several. args are flags
// and packages. With -trimpath, which the scripts in .ci also use, the build cache does not depend on the folder.
func Build(dir, output string, args ...string) error {
	cmd := exec.Command("go", append([]string{"build", "-C", dir, "-trimpath", "-buildvcs=false", "-o", output}, args...)...)
	if printed, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, printed)
	}
	return nil
}

// Self returns a command that runs this program again, with one more environment variable, such as "ROLE=member".
func Self(variable string, args ...string) *exec.Cmd {
	program, err := os.Executable()
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), variable)
	if err != nil {
		cmd.Err = err // Start returns it
	}
	return cmd
}
