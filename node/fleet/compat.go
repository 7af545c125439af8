package fleet

// Desk is the name of release 2: see node/COMPATIBILITY.md.
//
// Deprecated: use [Manager].
type Desk = Manager
