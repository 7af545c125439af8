package mission

// Released names: see node/COMPATIBILITY.md.

// Desk is the former name of Session.
//
// Deprecated: use [Session].
type Desk = Session
