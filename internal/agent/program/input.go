package program

import (
	"fmt"
	"io"
	"os"
)

// openInput returns the standard input of a program. It is a file that is complete before the program starts. A pipe would
// end early if the agent were killed, and the program would take a part of its input, or nothing, for the whole.
func openInput(content []byte) (*os.File, error) {
	file, err := createInput()
	if err == nil {
		_, err = file.Write(content)
	}
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		closeAll(file)
		return nil, fmt.Errorf("cannot prepare its input: %w", err)
	}
	return file, nil
}
