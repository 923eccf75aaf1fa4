package hearsay

// CopyRosters is the loop of Roster, for a node of any kind.
var CopyRosters = copyRosters[Metadata]
