// Package broadcast is reliable multicast for one shared, thin and lossy channel. An
// item is sent once for all who hear it, and a loss is repaired once for all.
//
// An Engine is deterministic. It has no goroutine, clock, socket or key: its driver
// passes in authenticated frames and the time, polls it for frames to send, and gives
// it a Host for storage. Timers are multiples of a frame's airtime, so it runs at any
// rate and with frames from MinFrame bytes up.
//
// Three mechanisms deliver an item, each catching what the one before missed:
//
//  1. Its origin pushes it, and elected relays repeat it for nodes that it reaches badly
//     or not at all (as the relay sets of RFC 6621, weighted by measured loss).
//  2. A node that hears a part of it, or its key, sends a negative acknowledgement after
//     a random delay, unless it overhears one. Reed-Solomon parity answers (as NORM,
//     RFC 5740).
//  3. Frames carry a digest of the sender's sets. A difference that recent traffic does
//     not explain starts a set reconciliation.
//
// All three need a channel that still carries broadcasts. So the sender of an urgent message
// also waits for confirmations, and has the medium try its other methods if one is missing.
//
// Frames are costly on an IP channel, so routine receipts and repairs ride on those that are sent anyway.
//
// An IP channel also carries the live traffic of push-to-talk: see Engine.Say.
//
// On a packet radio (see Packet) a budget takes the place of congestion control.
//
// mesh/BROADCAST.md has the wire format.
package broadcast

import "time"

// Time is monotonic time since any start.
type Time = time.Duration

// never is later than any time, and can still be added to.
const never Time = 1 << 62

// A Name identifies one run of a node on the channel. It is never 0.
type Name uint32

// A Key identifies an item. Keys of bundles are uniformly distributed.
type Key uint64

// PieceBits is how many low bits differ between the keys of one file's pieces.
const PieceBits = 24

// A Secret is the purge key of an item.
type Secret = [16]byte

// A Class is a kind of traffic. Lower classes go first.
type Class uint8

// The classes. Each of those before File is a set that neighbours keep equal.
const (
	Urgent  Class = iota // FLASH, IMMEDIATE, revocations and configuration
	Mail                 // other messages, and the keys that open them
	Live                 // positions
	Control              // certificates and prekeys
	Receipt
	Large   // bundles that are too large to flood on links
	File    // pieces of files, sent on request only
	Kept    // purged bundles that are kept for an archive
	Classes // how many there are

	setCount = File
)

// A classSet has a bit for each class.
type classSet uint8

// upTo returns the classes from Urgent to last.
func upTo(last Class) classSet { return classSet(2)<<last - 1 }

func (s classSet) has(c Class) bool { return s&(1<<c) != 0 }

// patience is how long traffic of a class waits for a frame that is sent anyway.
func (c Class) patience() time.Duration {
	switch c {
	case Live:
		return 3 * time.Second
	case Receipt, Kept:
		return 10 * time.Second
	}
	return 0
}

// An Item is something that the host has on disk.
type Item struct {
	Key   Key
	Size  uint32
	Class Class // the same on all nodes
	Queue Class // the class that it is sent with here
	Rank  uint8 // within the queue; the higher goes first
	Own   bool  // made on this node, and no neighbour has confirmed custody
	Reply bool  // a receipt that this node has made in one of its conversations
	// Confirm marks a FLASH or IMMEDIATE message, which is repeated until the neighbours confirm it.
	Confirm bool
	// Awaited marks such a message if even its late receipts are hurried. Others may be
	// changes of a room, which stay when all have them.
	Awaited bool
	// Order rises with each item that the host stores.
	Order uint64
}

// alarming reports whether the item is an urgent message of this node that has no other holder yet.
func (it Item) alarming() bool { return it.Own && it.Confirm && it.Queue == Urgent }

// Content is an item as it travels. Body is the same at all holders, so that symbols
// from several of them combine. Note may differ.
type Content struct{ Note, Body []byte }

// A Host stores items for an Engine. It must not call the engine back.
type Host interface {
	// Wants reports whether an item that is in none of the engine's sets should be fetched.
	Wants(Key, Class) bool
	// Piece describes a piece of a file that a neighbour asks for, if it can be sent.
	Piece(key Key, by Name) (Item, bool)
	// Relay asks the host to fetch a file for a neighbour that finds no source. Beyond says
	// that this node hears others that the neighbour reaches badly or not at all.
	Relay(key Key, beyond bool)
	Load(Key, Class) (Content, bool)
	// Deliver takes a received item, and returns false if it does not match its key. Sole
	// says that all of it came from that sender. Engine.Add follows once it is on disk.
	Deliver(from Name, sole bool, key Key, class Class, c Content) bool
	// Purge takes an unverified purge key. Engine.Purged follows if it is right.
	Purge(Key, Secret)
	// PurgeKey returns the purge key of an item that is purged here.
	PurgeKey(Key) (Secret, bool)
	// Carried reports that a neighbour has one of our own items on disk.
	Carried(key Key, by Name)
	// Contact reports the start and end of two-way contact.
	Contact(n Name, up bool)
}
