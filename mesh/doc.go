// Package mesh is the delay-tolerant networking (DTN) bundle agent. It stores bundles,
// forwards them to neighbours, and delivers those addressed to this node. It cannot
// decrypt them.
//
// Machine is a deterministic state machine: Step(now, input) returns outputs. It reads no
// clock, does no I/O, starts no goroutine, depends on no map order, uses no floating
// point and takes randomness from its caller, so a seeded simulation runs the production
// code. Shell drives it on a node: links, store, timers, calls and subscriptions.
//
// What the package promises:
//
//   - Submit returns nil, and a neighbour is told Durable, only after the
//     store said that the bundle is on disk.
//   - A bundle that was accepted leaves this node's store by purge, by the end
//     of its lifetime or, if it came from a neighbour, for a bundle of higher
//     precedence when space is short. Never because a neighbour has it too.
//   - A replica budget is changed on disk before the replica is sent.
//   - Every bundle that is dropped or refused is counted under a reason.
//   - Memory, queues and what is in flight are bounded; see Limits.
//
// PROTOCOL.md specifies the wire protocol, and DESIGN.md has the rationale.
package mesh
