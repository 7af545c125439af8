package control

import "outrider/mesh"

// Released names: see node/COMPATIBILITY.md.

// Desk is the former name of Replicator.
//
// Deprecated: use [Replicator].
type Desk = Replicator

// Use sets the mesh agent that carries the objects.
//
// Deprecated: set [Deps.Agent].
func (k *Replicator) Use(agent *mesh.Shell) { k.agent = agent }
