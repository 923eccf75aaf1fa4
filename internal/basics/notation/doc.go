// Package notation reads values as people and tools write them, in files, variables and flags alike. It
// accepts each spelling that has one meaning. For the others, its error has a form that works.
package notation
