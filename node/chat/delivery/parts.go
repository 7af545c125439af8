// Package delivery implements a message's life cycle: it is stored, encrypted, submitted to the
// mesh, decrypted, acknowledged, and erased when it expires.
//
// [Build] creates the components for one unlocked user. Sending starts at Send in outbox.go,
// and receiving at OpenBatch in inbox.go. A "row" is a stored message (history.Record), to
// "seal" is to encrypt and sign, and the "agent" is the mesh's bundle agent.
package delivery

import (
	"context"
	"io"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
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
	"outrider/node/internal/base/paths"
)

// Parts holds the components that send, receive and expire one user's messages. The session's
// lock guards them.
type Parts struct {
	epochs.Parts

	Rooms         *rooms.Rooms
	Remarks       *talk.Remarks
	Marks         *talk.Marks
	Items         *items.Shelf
	Drawers       *drawer.Drawers
	Rules         *Rules
	Screens       *screens
	Undelivered   *undelivered
	Receipts      *receipts.Receipts
	Files         *Files
	FileWaits     *FileWaits
	Changes       *changes.Changes
	Lifetimes     *Lifetimes
	Outbox        *outbox
	Progress      *progress
	Shares        *shares
	Queue         *queue
	Copies        *copies
	LostRows      *lostRows
	OldKeys       *oldKeys
	Recalls       *recalls
	Confirmations *confirmations
	Incoming      *incoming
	Presence      *Presence
	Inbox         *inbox
	Repairs       *repairs

	Visibility *visibility
	Holds      *heldReceipts
}

// Exported names for the components that package users holds.
type (
	// Screens notifies a user's clients of changes.
	Screens = screens
	// Undelivered tracks the outgoing messages that have not reached all recipients.
	Undelivered = undelivered
	// Outbox stores, encrypts and submits outgoing messages.
	Outbox = outbox
	// Shares manages the user's live-location shares.
	Shares = shares
	// Queue holds an archive user's decrypted messages until they are archived.
	Queue = queue
	// OldKeys handles messages sent under revoked or expired keys.
	OldKeys = oldKeys
	// Confirmations applies received receipts to outgoing messages.
	Confirmations = confirmations
	// Incoming stores received messages in the history.
	Incoming = incoming
	// Inbox decrypts and acknowledges arrived bundles.
	Inbox = inbox
	// Repairs finds the messages that readers lack, and encrypts them again.
	Repairs = repairs
)

// Deps holds the components' dependencies on their session and on the node.
type Deps struct {
	Pins *Pins
	Jobs *Jobs
	// Ledger holds the airtime of all users of the node. If it is nil, this user has one apart.
	Ledger *paths.Ledger
	// View and Row render a message and its conversation for an event.
	View func(*history.Record) chat.Message
	Row  func(chat.Update) *chat.Conversation
	// Locked runs a function under the session's lock, unless the user's keys have been locked.
	// Background jobs use it to apply their results.
	Locked func(do func())
}

// Build makes the parts in dependency order: each gets only parts that exist already.
func Build(own history.Owner, below epochs.Parts, d Deps) Parts {
	u := &Parts{Parts: below}
	u.buildLower(own, d)
	u.buildRows(own, d)
	u.buildSending(own, d)
	u.buildReceiving(own, d)
	return *u
}

// buildLower makes the components of other packages. They get callbacks to show, send and erase
// rows. This dependency cycle cannot be avoided: for example, recalling a message also recalls
// its edits.
func (u *Parts) buildLower(own history.Owner, d Deps) {
	tell := func(up chat.Update) { u.Screens.Tell(up) }
	u.Rules = &Rules{Owner: own, people: u.People}
	u.Rooms = rooms.Build(own, u.Parts, tell)
	u.Remarks, u.Marks = talk.New(own, u.Parts, u.Rooms, &talk.Rows{
		Tell:   tell,
		Show:   func(r *history.Record) { u.Screens.Changed(r) },
		Erase:  func(t *history.Tx, r *history.Record) { u.Lifetimes.erase(t, r) },
		Recall: func(ctx context.Context, r *history.Record) error { return u.Outbox.Recall(ctx, r) },
	})
	u.Items = items.New(own, u.Parts, u.Rooms, items.Rows{
		Withheld: u.Rules.Withheld, Hidden: u.Marks.Hides,
		Drop: func(ctx context.Context, rows []*history.Record) error { return u.Outbox.dropItems(ctx, rows) },
		Give: func(ctx context.Context, r *history.Record, to []identity.UserID) error {
			return u.Outbox.giveItem(ctx, r, to)
		},
	})
	u.Changes = changes.New(own, u.Parts, changes.Around{
		Withheld: u.Rules.Withheld, Run: d.Jobs.run, Locked: d.Locked,
		Write: func(ctx context.Context, f chat.FileDraft, r io.Reader) ([]byte, blob.Root, error) {
			return u.Files.WriteFile(ctx, f, r)
		},
		Pin:     func(t *history.Tx, r *history.Record) { u.Files.PinOp(t, r) },
		Unpin:   func(t *history.Tx, r *history.Record) { u.Files.dropFile(t, r) },
		Check:   func(id chat.MessageID) { u.Files.CheckFile(id) },
		Checked: func(ctx context.Context, id chat.MessageID, fault error) { u.Files.NoteChecked(ctx, id, fault) },
		Advance: func(ctx context.Context, r *history.Record) error { return u.Outbox.advance(ctx, r) },
		Reseal:  func(ctx context.Context, r *history.Record) error { return u.Outbox.reseal(ctx, r) },
	})
	u.Holds = &heldReceipts{Owner: own, recs: u.Recs, rules: u.Rules}
	u.Receipts = receipts.New(own, u.Parts)
	u.Receipts.WithoutHeld = u.Holds.withoutHeld
	u.Receipts.OwnEpoch = u.Marks.OwnEpoch
	u.Receipts.Hidden = u.Marks.Hides
}

// buildRows makes the parts that show and erase rows and their files.
func (u *Parts) buildRows(own history.Owner, d Deps) {
	checked := func(ctx context.Context, id chat.MessageID, fault error) {
		d.Locked(func() {
			u.Files.NoteChecked(ctx, id, fault)
			u.Drawers.FileArrived()
		})
	}
	u.Visibility = &visibility{Owner: own, hist: u.Hist, marks: u.Marks, rules: u.Rules}
	u.Screens = &screens{Owner: own, hist: u.Hist, remarks: u.Remarks, items: u.Items, View: d.View, Row: d.Row}
	u.Undelivered = &undelivered{
		Owner: own, hist: u.Hist, Ids: map[chat.MessageID]bool{},
		timers:    receiptTimers{byMessage: map[chat.MessageID]receiptTimer{}},
		unfetched: unfetchedIndex{sets: map[identity.UserID]map[deviceSet]deviceSet{}},
	}
	u.Files = &Files{
		Owner: own, jobs: d.Jobs, pins: d.Pins, hist: u.Hist, epochs: u.Epochs,
		changes: u.Changes, receipts: u.Receipts, rules: u.Rules, visibility: u.Visibility, screens: u.Screens,
		blobs: map[blob.Root][]blobBundle{}, checking: map[chat.MessageID]blob.Root{}, early: map[chat.MessageID]earlyCheck{}, Checked: checked,
		reviews: reviews{},
	}
	u.Hist.OnShut(func() { clear(u.Files.early) })
	u.Lifetimes = &Lifetimes{
		Owner: own, hist: u.Hist, stamps: u.Stamps, epochs: u.Epochs, remarks: u.Remarks, items: u.Items,
		screens: u.Screens, undelivered: u.Undelivered, files: u.Files, visibility: u.Visibility,
	}
}

func (u *Parts) buildSending(own history.Owner, d Deps) {
	u.Outbox = &outbox{
		Owner: own, hist: u.Hist, stamps: u.Stamps, people: u.People, board: u.Board, arch: u.Arch, epochs: u.Epochs, issuer: u.Issuer,
		rooms: u.Rooms, remarks: u.Remarks, marks: u.Marks, changes: u.Changes, rules: u.Rules, screens: u.Screens,
		undelivered: u.Undelivered, lifetimes: u.Lifetimes, tellsFetches: map[identity.DeviceID]bool{},
	}
	u.Progress = &progress{
		Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, arch: u.Arch, epochs: u.Epochs, rooms: u.Rooms,
		remarks: u.Remarks, items: u.Items, screens: u.Screens, undelivered: u.Undelivered, outbox: u.Outbox,
		nextDevices: &nextDevices{Owner: own, hist: u.Hist, epochs: u.Epochs, screens: u.Screens, undelivered: u.Undelivered, outbox: u.Outbox},
	}
	u.FileWaits = &FileWaits{
		Owner: own, hist: u.Hist, people: u.People, epochs: u.Epochs, marks: u.Marks, rules: u.Rules, screens: u.Screens,
		undelivered: u.Undelivered, files: u.Files, outbox: u.Outbox, shortages: map[chat.MessageID]chat.RemoteShortage{},
		failed: map[chat.MessageID]bool{}, locked: d.Locked, releasing: map[chat.MessageID]bool{},
	}
	u.Shares = &shares{
		Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, arch: u.Arch, rooms: u.Rooms, rules: u.Rules,
		screens: u.Screens, outbox: u.Outbox,
	}
	u.LostRows = &lostRows{
		Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, arch: u.Arch, epochs: u.Epochs, outbox: u.Outbox,
		progress: u.Progress,
	}
	u.Copies = &copies{
		Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, board: u.Board, arch: u.Arch, epochs: u.Epochs,
		receipts: u.Receipts, visibility: u.Visibility, screens: u.Screens, undelivered: u.Undelivered, outbox: u.Outbox,
		rooms: u.Rooms, progress: u.Progress, lostRows: u.LostRows, lastReuseReport: map[envelope.EpochID]time.Duration{},
	}
	u.Drawers = newDrawers(own, u)
}

func (u *Parts) buildReceiving(own history.Owner, d Deps) {
	u.Queue = &queue{
		Owner: own, naps: u.Hist.Naps, hist: u.Hist, recs: u.Recs, stamps: u.Stamps, people: u.People, arch: u.Arch,
		epochs: u.Epochs, rooms: u.Rooms, remarks: u.Remarks, marks: u.Marks, files: u.Files, lifetimes: u.Lifetimes,
		queued: map[identity.Conversation]*chat.RoomState{},
	}
	u.OldKeys = &oldKeys{
		Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, arch: u.Arch, epochs: u.Epochs, rooms: u.Rooms,
		rules: u.Rules, screens: u.Screens, holds: u.Holds, heldBack: map[bundle.ID]heldBack{},
		strangers: map[bundle.ID]int64{},
	}
	u.Recalls = &recalls{
		Owner: own, hist: u.Hist, recs: u.Recs, epochs: u.Epochs, remarks: u.Remarks, marks: u.Marks, screens: u.Screens,
		lifetimes: u.Lifetimes,
	}
	u.Confirmations = &confirmations{
		Owner: own, hist: u.Hist, recs: u.Recs, board: u.Board, epochs: u.Epochs, replyKeys: u.ReplyKeys, rooms: u.Rooms,
		remarks: u.Remarks, receipts: u.Receipts, rules: u.Rules, screens: u.Screens, lifetimes: u.Lifetimes,
		progress: u.Progress, copies: u.Copies, fileWaits: u.FileWaits,
	}
	u.Incoming = &incoming{
		Owner: own, naps: u.Hist.Naps, hist: u.Hist, recs: u.Recs, stamps: u.Stamps, epochs: u.Epochs, remarks: u.Remarks,
		marks: u.Marks, items: u.Items, changes: u.Changes, rules: u.Rules, screens: u.Screens, files: u.Files,
		lifetimes: u.Lifetimes, queue: u.Queue, oldKeys: u.OldKeys, recalls: u.Recalls, confirmations: u.Confirmations,
	}
	u.Presence = &Presence{Owner: own, recs: u.Recs}
	u.buildRepairs(own, d.Ledger)
	u.Inbox = &inbox{
		Owner: own, watched: u.Epochs.Watched, hist: u.Hist, recs: u.Recs, stamps: u.Stamps, board: u.Board, arch: u.Arch,
		epochs: u.Epochs, issuer: u.Issuer, replyKeys: u.ReplyKeys, oneSecret: u.OneSecret, rooms: u.Rooms, marks: u.Marks,
		changes: u.Changes, receipts: u.Receipts, rules: u.Rules, screens: u.Screens, holds: u.Holds, files: u.Files,
		lifetimes: u.Lifetimes, outbox: u.Outbox, progress: u.Progress, shares: u.Shares, queue: u.Queue, copies: u.Copies,
		oldKeys: u.OldKeys, recalls: u.Recalls, confirmations: u.Confirmations, incoming: u.Incoming, presence: u.Presence,
		repairs: u.Repairs, pending: map[bundle.ID]chat.Arrived{},
	}
}

func (u *Parts) buildRepairs(own history.Owner, ledger *paths.Ledger) {
	if ledger == nil {
		ledger = paths.NewLedger(own.Cfg.PathFinder())
	}
	notes := &repairNotes{Owner: own, hist: u.Hist, epochs: u.Epochs, arrived: map[identity.DeviceID][]*arrivedNote{}}
	u.Repairs = &repairs{
		Owner: own, notes: notes, nextDevices: u.Progress.nextDevices, outbox: u.Outbox,
		queries: &queries{
			Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, epochs: u.Epochs, undelivered: u.Undelivered,
			outbox: u.Outbox, notes: notes, ledger: ledger, devices: map[identity.DeviceID]*queriedDevice{},
			heard: map[identity.DeviceID]time.Duration{}, rechecks: map[identity.DeviceID]recheckCount{},
			barred: map[chat.MessageID][]identity.DeviceID{},
		},
		answers: &answers{
			Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, board: u.Board, arch: u.Arch, epochs: u.Epochs,
			rooms: u.Rooms, marks: u.Marks, rules: u.Rules, screens: u.Screens, lifetimes: u.Lifetimes, lostRows: u.LostRows,
			notes: notes, awaited: map[content.MessageName]request{}, costly: map[envelope.EpochID]request{},
		},
		notices: &notices{Owner: own, hist: u.Hist, recs: u.Recs, marks: u.Marks, notes: notes, ledger: ledger},
		resender: &resender{
			Owner: own, hist: u.Hist, epochs: u.Epochs, rooms: u.Rooms, screens: u.Screens, undelivered: u.Undelivered,
			outbox: u.Outbox, progress: u.Progress, confirmations: u.Confirmations,
		},
	}
}
