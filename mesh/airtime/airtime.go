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
