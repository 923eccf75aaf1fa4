// Package shardset provides a bit set of shard numbers.
package shardset
