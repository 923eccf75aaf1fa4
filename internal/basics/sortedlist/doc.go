// Package sortedlist has an immutable sorted list. After a change of a few elements, the next
// list shares most of its memory with the previous one.
package sortedlist
