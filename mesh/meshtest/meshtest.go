// Package meshtest provides helpers for tests of the mesh agent: an in-memory store (NewStore),
// and times from a wrongly set clock (SetWrong).
package meshtest

import "outrider/mesh/memstore"

// A Store is an in-memory mesh.Store that can simulate a crash.
type Store = memstore.Store

// NewStore returns an empty store of the given epoch.
func NewStore(epoch uint64) *Store { return memstore.New(epoch) }
