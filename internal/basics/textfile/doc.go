// Package textfile decodes the files that people write or edit. Such a file is UTF-8, unless its byte order mark says that it is
// UTF-16, as Windows PowerShell writes it. Nothing is guessed, and no character is replaced.
package textfile
