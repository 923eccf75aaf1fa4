// Package smallfile reads the files that a node or a command accepts: settings, keys,
// certificates, lists and stored state. All of them are small, so a large one is a mistake. Package safefile writes them.
package smallfile
