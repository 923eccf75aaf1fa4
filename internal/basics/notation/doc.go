// Package notation reads values as people and tools write them, in files, variables and flags alike. It
// accepts the forms of docs/reference/configuration-syntax.md. For the others, its error has a form that works.
package notation
