// Package setting has the errors that are about settings. A library names a setting by its Go field. Its users may know it as a key of
// a file, a variable or a flag, so programs read the name from the error, and print the text with theirs.
package setting
