// Package airtime is the table of the shares of a radio channel. node/AIRTIME.md gives the reason
// for each.
//
// Every share is in per cent of the channel's time, for all nodes together. Each node takes an
// equal part, so nodes need not agree on anything. Messages and files have no share: they take
// what the others leave. The constants are untyped, so deterministic code can use them as integers.
// Their values may change from one release to the next.
package airtime

// Shares that chat spends through the ledger of a node.
const (
	Positions      = 25 // live positions, TAK clients and trackers
	BusyPositions  = 8  // replaces Positions while mail backs up
	Receipts       = 3
	UrgentReceipts = 30 // for FLASH and IMMEDIATE, while the channel has room
	RoutineTallies = 1  // of Receipts, for one room while its tallies are less than 45 s apart
)

// Shares of end-to-end repair.
const (
	RepairQueries = 0.2
	RepairPages   = 25
	RepairNotices = 0.1
)

// Shares of the bridges between channels.
const (
	SpareMessages = 3
	SpareReceipts = 0.6
	Announcements = 1
)

// Shares of the broadcast link.
const (
	Senders          = 90 // everything together
	TwoSenders       = 97 // replaces Senders between two nodes that are alone
	CongestedSenders = 10 // the least to which congestion reduces Senders
	Beacons          = 2
	Search           = 4 // beacons of a node that has mail for somebody out of range
	Feedback         = 20
	Confirmations    = 10 // for each node, not for all together
	UnicastLinks     = 25 // to nodes that do not use the broadcast link
)

// Shares of the probes that measure an IP radio.
const (
	Probes        = 1       // measurements out of turn, and searches for silent hosts
	RoutineProbes = 1.0 / 3 // measurements of a channel whose verdict nobody doubts
	PathRechecks  = 0.5     // pings by a method that has failed
	ProbeReplies  = 10      // for each node's replies; and again for the path checks of all nodes
)

// Shares of push-to-talk and calls.
const (
	Speech         = 80
	SpeechRequests = 30
	BesideSpeech   = 4 // the least that keys, receipts and files keep
)

// Shares of a packet radio. Those that begin with Duty are in per cent of one node's duty cycle.
const (
	PacketPositions, DutyPositions           = 8, 20
	PacketKeys, DutyKeys                     = 8, 10
	PacketReceipts, DutyReceipts             = 8, 15
	PacketRepetitions, DutyRepetitions       = 20, 8
	PacketUrgentFeedback, DutyUrgentFeedback = 20, 15
	PacketMailFeedback, DutyMailFeedback     = 30, 30
	PacketOtherFeedback, DutyOtherFeedback   = 4, 8
	PacketBackground, DutyBackground         = 50, 60 // the total use above which all below messages waits
	PacketFile, DutyFile                     = 40, 50 // that the forecast for a file assumes

	DutyReserve = 4 // for the urgent traffic of other nodes, once the duty cycle is nearly spent
)
