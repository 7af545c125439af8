package users

// Names of release 2: see node/COMPATIBILITY.md.

// Deprecated: use [Service.Sign] and [Service.Hear].
type Typists struct{ *Service }
