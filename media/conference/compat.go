package conference

// Released names: see node/COMPATIBILITY.md.

// Desk is the former name of Manager.
//
// Deprecated: use [Manager].
type Desk = Manager
