// Package voters chooses the members that should vote.
package voters
