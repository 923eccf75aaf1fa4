// Package release names the release that a build belongs to, and its wire versions.
package release
