// Package mapfeed reads the changes of sharded maps, for a change feed and for a backup. A member that runs the map uses it, and so does the admin API
// of any other node.
//
// A leaseholder keeps nothing for a reader. The reader has a position in the changes of each shard, and polls each leaseholder with
// the positions of its shards. A position is valid only within one tenure of a leaseholder, and while that still has the tombstones
// after it. Otherwise the reader lists the shard again. It knows the version of each key, so it passes on only the difference.
package mapfeed
