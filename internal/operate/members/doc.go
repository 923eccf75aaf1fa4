// Package members describes a member together with its metadata, and selects members by a [Filter]. The admin API, the
// commands, DNS, calls and hooks all use this one filter.
package members
