// Package week plays a week of a unit of eight people, each with a board of
// their own, in virtual time. Every board is the whole node: the product's
// chat, roster, vaults and store on real folders, its interface, its agent.
// Only what is outside of a board is made here: the air between them, the
// clock, and the disk's moods.
//
// Everything that happens is drawn from one seed before the week begins: who
// writes what and when, which vehicles meet, what breaks. The same seed gives
// the same plan. How the nodes' goroutines interleave, and the keys and ids
// that they draw, differ from run to run: a fault that needs a certain order
// may need several runs of its seed.
//
// Then the faults end and everybody meets. Whoever wrote a message and was told
// that it is sent has by then been read, exactly once, or has been told why not;
// nothing is called delivered that nobody could read; everybody can log in. No
// line that a node logged has a name, a text, a position or a password.
//
// TestModel uses the same nodes for short scripts of key changes, revocations and restores.
// TestModelSites keeps them at separate sites, and lets the ways between those fail.
// Site provides the in-memory links and sockets to tests in other packages; see package story.
package week
