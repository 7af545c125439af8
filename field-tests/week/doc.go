// Package week simulates a week of a unit of eight users in virtual time (testing/synctest).
// Each user has a board: a simulated machine that runs a complete node, with the product's
// chat, roster, vaults, API and mesh agent, and its store in a real directory. Only the
// network, the clocks and disk faults are simulated. Start reading at Config and world.play.
//
// All events are drawn from one seed before the week begins: the messages and their times,
// which nodes meet, and the faults. The same seed gives the same plan. The scheduling of
// goroutines, and the nodes' keys and IDs, differ between runs, so a failure that depends on
// ordering may need several runs of its seed.
//
// At the end the faults stop, all nodes meet, and these properties are checked:
//   - Each message that a node accepted was read exactly once, or its sender was told why not.
//   - No message is shown as delivered unless its recipient could read it.
//   - Every user can log in.
//   - No log line contains a name, a text, a position or a password.
//
// TestModel uses the same nodes for short scripts of key changes, revocations and restores.
// TestModelSites keeps them at separate sites, and makes the connections between sites fail.
// Site provides the in-memory links and sockets to tests in other packages; see package story.
package week
