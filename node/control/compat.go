package control

// Released names: see node/COMPATIBILITY.md.

// Desk is the former name of Replicator.
//
// Deprecated: use [Replicator].
type Desk = Replicator
