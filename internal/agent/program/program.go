package program

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

// Program is a path with its arguments. Create it with [Parse].
type Program struct {
	words []string
	// dir is the working directory, or empty for that of the agent.
	dir string
}

// shellRemedy ends the errors for the syntax of a shell.
const shellRemedy = "no shell runs the program: put the text in quotes to pass it as it is, or write a script, or sh -c '…'"

// assignment matches a text with which a shell would set a variable.
var assignment = regexp.MustCompile(`^\s*[A-Za-z_]\w*=`)

// address matches a text whose first word is a URL, or begins with user:password@.
var address = regexp.MustCompile(`^\s*[^\s/\\=]*:(//|[^\s/\\]+@)`)

// Parse splits a text into a path and arguments at its spaces. Text in single or double quotes stays as it is. Parse
// refuses other characters that a shell would interpret, because they would not have their usual effect.
//
// The program runs in dir, and a relative path begins there. An empty dir is the working directory. A name without a
// folder is looked up in PATH. Parse reads no file.
func Parse(text, dir string) (Program, error) {
	words, err := split(text)
	switch {
	case address.MatchString(text): // the error omits it, because it can have a password
		return Program{}, errors.New("the program is a URL that the agent cannot use here: give the path of a client, with the URL in quotes as its argument; a check can also be http://, https:// or tcp://")
	case err != nil:
		return Program{}, err
	case len(words) == 0 || words[0] == "":
		return Program{}, errors.New("the program is empty: give a path and its arguments, such as /usr/local/bin/reload --quiet")
	case assignment.MatchString(text):
		return Program{}, fmt.Errorf("%q sets an environment variable only in a shell: write env before it", strings.TrimSpace(assignment.FindString(text)))
	}
	return Program{words, dir}, nil
}

func split(text string) (words []string, _ error) {
	var word []byte // nil between words
	var quote byte
	text = strings.TrimSpace(text)
	for i, c := range []byte(text) {
		isEscape := c == '\\' && runtime.GOOS != "windows"
		switch {
		case c == 0:
			return nil, errors.New("the program contains a zero byte: remove it")
		case quote == '"' && isEscape && strings.HasPrefix(text[i+1:], `"`):
			return nil, errors.New(`\" does not escape a quote: put the argument in single quotes`)
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			word = append(word, c)
		case c == '\'' || c == '"':
			quote, word = c, append([]byte{}, word...)
		case c == ' ' || c == '\t':
			if word != nil {
				words, word = append(words, string(word)), nil
			}
		case isEscape || strings.IndexByte("|&;<>()$`*?\n\r", c) >= 0 || word == nil && (c == '~' || c == '#'):
			return nil, fmt.Errorf("%q has a meaning only for a shell, and %s", string(c), shellRemedy)
		default:
			word = append(word, c)
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("the quote %c is not closed: add the closing quote", quote)
	}
	if word != nil {
		words = append(words, string(word))
	}
	return words, nil
}

// String returns the path as it was given, without the arguments, which may be secret.
func (p Program) String() string { return p.words[0] }

// Check returns an error if the program is missing or not executable, or is a script whose interpreter is.
func (p Program) Check() error {
	path, err := p.find()
	if err != nil || runtime.GOOS == "windows" {
		return err
	}
	return checkInterpreter(path)
}

// find returns the absolute path of the program.
func (p Program) find() (path string, err error) {
	path = p.words[0]
	isBare := filepath.Base(path) == path
	if !isBare && !filepath.IsAbs(path) {
		if path, err = filepath.Abs(filepath.Join(p.dir, path)); err != nil {
			return "", fmt.Errorf("the program %s cannot be found: %w", p, err)
		}
	}
	found, err := exec.LookPath(path)
	if err == nil {
		return found, nil
	}
	switch info, statErr := os.Stat(path); {
	case isBare:
		return "", fmt.Errorf("the program %s is not in the PATH of the agent: install it, or give its path, such as ./%[1]s", path)
	case errors.Is(statErr, fs.ErrNotExist):
		return "", fmt.Errorf("the program %s does not exist: correct its path, and put one with spaces in quotes", path)
	case statErr != nil:
		return "", fmt.Errorf("the program cannot be found: %w", statErr)
	case info.IsDir():
		return "", fmt.Errorf("the program %s is a directory: give the path of a file", path)
	}
	return "", fmt.Errorf("the agent may not execute the program %s: run chmod +x on it, or write its interpreter before it", path)
}
