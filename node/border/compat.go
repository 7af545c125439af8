package border

// Names of release 2: see node/COMPATIBILITY.md.

// Deprecated: use the methods of [Border].
type Office struct{ *Border }
