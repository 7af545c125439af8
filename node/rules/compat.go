package rules

// Released names: see node/COMPATIBILITY.md.

// Desk is the former name of Service.
//
// Deprecated: use [Service].
type Desk = Service
