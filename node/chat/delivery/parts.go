// Package delivery implements a message's life cycle: it is stored, encrypted, submitted to
// the mesh, decrypted, acknowledged, and erased when it expires.
package delivery

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/changes"
	"outrider/node/chat/drawer"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/receipts"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// Parts send, receive and end messages.
type Parts struct {
	epochs.Parts

	Rooms       *rooms.Rooms
	Remarks     *talk.Remarks
	Marks       *talk.Marks
	Items       *items.Shelf
	Drawers     *drawer.Drawers
	Rules       *Rules
	Screens     *screens
	Undelivered *undelivered
	Receipts    *receipts.Receipts
	Files       *Files
	Changes     *changes.Changes
	Lifetimes   *Lifetimes
	Outbox      *outbox
	Progress    *progress
	Shares      *shares
	Queue       *queue
	Copies      *copies
	LostRows    *lostRows
	Inbox       *inbox
}

func New(own history.Owner, below epochs.Parts, pins *Pins, jobs *Jobs) Parts {
	var u Parts
	u.Parts = below
	u.Rooms = rooms.New(own, below)
	var rows talk.Rows
	u.Remarks, u.Marks = talk.New(own, below, u.Rooms, &rows)
	u.Rules = &Rules{Owner: own, people: u.People}
	u.Screens = &screens{Owner: own, hist: u.Hist, remarks: u.Remarks}
	u.Rooms.Tell = u.Screens.Tell
	u.Undelivered = &undelivered{Owner: own, Ids: make(map[chat.MessageID]bool), hist: u.Hist}
	held := &heldReceipts{Owner: own, recs: u.Recs, rules: u.Rules}
	u.Receipts = receipts.New(own, below)
	u.Files = &Files{
		Owner: own, blobs: make(map[[32]byte]bundle.ID), checking: make(map[chat.MessageID]bool), hist: u.Hist,
		epochs: u.Epochs, rules: u.Rules, screens: u.Screens, receipts: u.Receipts, jobs: jobs, pins: pins,
		watched: u.Epochs.Watched,
	}
	u.Lifetimes = &Lifetimes{
		Owner: own, hist: u.Hist, stamps: u.Stamps, epochs: u.Epochs, rules: u.Rules, screens: u.Screens,
		undelivered: u.Undelivered, files: u.Files, remarks: u.Remarks, marks: u.Marks,
	}
	u.Outbox = &outbox{
		Owner: own, hist: u.Hist, stamps: u.Stamps, people: u.People, board: u.Board, arch: u.Arch, epochs: u.Epochs,
		rules: u.Rules, screens: u.Screens, undelivered: u.Undelivered, lifetimes: u.Lifetimes, rooms: u.Rooms,
		remarks: u.Remarks, marks: u.Marks,
	}
	u.Progress = &progress{
		Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, arch: u.Arch, epochs: u.Epochs, screens: u.Screens,
		undelivered: u.Undelivered, outbox: u.Outbox,
	}
	u.Shares = &shares{
		Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, arch: u.Arch, rules: u.Rules, screens: u.Screens,
		outbox: u.Outbox,
	}
	u.Queue = &queue{
		Owner: own, hist: u.Hist, recs: u.Recs, stamps: u.Stamps, people: u.People, arch: u.Arch, epochs: u.Epochs,
		files: u.Files, lifetimes: u.Lifetimes, naps: u.Hist.Naps, rooms: u.Rooms, remarks: u.Remarks, marks: u.Marks,
		queued: make(map[identity.Conversation]*chat.RoomState),
	}
	u.Copies = &copies{
		Owner: own, told: make(map[envelope.EpochID]time.Duration), hist: u.Hist, recs: u.Recs, people: u.People,
		board: u.Board, arch: u.Arch, epochs: u.Epochs, screens: u.Screens, undelivered: u.Undelivered,
		receipts: u.Receipts, lifetimes: u.Lifetimes, outbox: u.Outbox, progress: u.Progress,
	}
	u.LostRows = &lostRows{
		Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, arch: u.Arch, epochs: u.Epochs, outbox: u.Outbox,
		progress: u.Progress,
	}
	u.Inbox = &inbox{
		Owner: own, pending: make(map[bundle.ID]chat.Arrived), heldBack: make(map[bundle.ID]heldBack), strangers: make(map[bundle.ID]int64),
		hist: u.Hist, recs: u.Recs, stamps: u.Stamps, board: u.Board,
		arch: u.Arch, epochs: u.Epochs, replyKeys: u.ReplyKeys, oneSecret: u.OneSecret, rules: u.Rules,
		screens: u.Screens, receipts: u.Receipts, files: u.Files, lifetimes: u.Lifetimes, outbox: u.Outbox,
		progress: u.Progress, queue: u.Queue, copies: u.Copies, naps: u.Hist.Naps, watched: u.Epochs.Watched, rooms: u.Rooms,
		shares: u.Shares, remarks: u.Remarks, marks: u.Marks,
	}
	rows = talk.Rows{Show: u.Screens.Changed, Tell: u.Screens.Tell, Erase: u.Lifetimes.erase, Recall: u.Outbox.Recall}
	u.Receipts.WithoutHeld, u.Receipts.OwnEpoch, u.Inbox.holds = held.withoutHeld, u.Marks.OwnEpoch, held
	u.Changes = changes.New(own, below, changes.Around{
		Write: u.Files.WriteFile, Pin: u.Files.PinOp, Unpin: u.Files.dropFile, Check: u.Files.CheckFile, Checked: u.Files.NoteChecked,
		Withheld: u.Rules.Withheld, Reseal: u.Outbox.reseal, Run: jobs.run,
	})
	u.Files.lifetimes, u.Files.changes, u.Outbox.changes = u.Lifetimes, u.Changes, u.Changes
	u.Copies.lostRows = u.LostRows
	u.Items = newShelf(own, &u)
	u.Drawers = newDrawers(own, &u)
	return u
}
