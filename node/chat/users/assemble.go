package users

import (
	"context"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/search"
)

// assemble puts the parts of a session together.
func (s *Service) assemble(user identity.UserID, key identity.PublicKey, vault chat.Vault) *Session {
	own := history.Owner{Cfg: &s.cfg, User: user, Device: key.DeviceID()}
	var ix *index
	stored := history.Build(own, vault, s.naps, func(stamps *history.Stamps) history.Watcher {
		ix = &index{Index: search.New(&s.words), stamps: stamps}
		return ix
	})
	u := &Session{Owner: own, base: base{own, stored.Hist.Writer, stored.Hist, stored.Stamps}, pins: s.pins, banner: s.banner, index: ix}
	u.urgent = &urgentWork{waiting: s.inbox.hasUrgent, do: func(ctx context.Context) { s.dispatch(ctx, s.inbox.take()) }}
	keys := epochs.Build(own, stored, epochs.Deps{Watched: s.watched, Rooms: func() epochs.Rooms { return u.parts.Rooms }})
	keys.Epochs.Standing.Table = s.formers
	u.parts = delivery.Build(own, keys, delivery.Deps{
		Pins: s.pins, Jobs: s.jobs, Ledger: s.ledger, Locked: u.ifUnlocked,
		View: func(r *history.Record) chat.Message { return u.views.view(r) },
		Row:  func(up chat.Update) *chat.Conversation { return u.views.rowAfter(up) },
	})
	u.views = &views{
		Owner: own, stamps: u.parts.Stamps, people: u.parts.People, board: u.parts.Board, arch: u.parts.Arch, epochs: u.parts.Epochs, rules: u.parts.Rules,
		files: u.parts.Files, lifetimes: u.parts.Lifetimes, hist: u.parts.Hist, remarks: u.parts.Remarks, marks: u.parts.Marks, rooms: u.parts.Rooms,
		presence: u.parts.Presence, index: u.index, fileWaits: u.parts.FileWaits, repairs: u.parts.Repairs,
	}
	u.indexer = &indexer{base: u.base, index: ix, screens: u.parts.Screens, jobs: s.jobs}
	s.assembleRequests(u, key)
	u.talk = s.assembleTalk(u)
	return u
}

// assembleRequests makes the parts that serve requests, in dependency order.
func (s *Service) assembleRequests(u *Session, key identity.PublicKey) {
	p := &u.parts
	u.fallback = &fallback{
		base: u.base, recs: p.Recs, stamps: p.Stamps, people: p.People, rooms: p.Rooms, remarks: p.Remarks,
		screens: p.Screens, outbox: p.Outbox, views: u.views,
	}
	u.messages = &messages{
		fallback: u.fallback,
		base:     u.base, screens: p.Screens, undelivered: p.Undelivered, files: p.Files, lifetimes: p.Lifetimes,
		outbox: p.Outbox, confirmations: p.Confirmations, repairs: p.Repairs, views: u.views,
	}
	u.sender = &sender{
		base: u.base, arch: p.Arch, remarks: p.Remarks, changes: p.Changes, rules: p.Rules, screens: p.Screens,
		files: p.Files, lifetimes: p.Lifetimes, outbox: p.Outbox, pins: s.pins, ledger: s.ledger, shares: p.Shares, views: u.views,
		fallback: u.fallback,
	}
	u.liveShares = &liveShares{base: u.base, marks: p.Marks, rules: p.Rules, outbox: p.Outbox, shares: p.Shares, sender: u.sender}
	u.attachments = &attachments{base: u.base, people: p.People, drawers: p.Drawers, sender: u.sender}
	u.finder = &finder{
		base: u.base, stamps: p.Stamps, marks: p.Marks, receipts: p.Receipts, rules: p.Rules, screens: p.Screens,
		lifetimes: p.Lifetimes, outbox: p.Outbox, views: u.views, index: u.index, messages: u.messages, sender: u.sender,
		indexer: u.indexer,
	}
	u.fetches = &fetches{base: u.base, marks: p.Marks, receipts: p.Receipts, finder: u.finder}
	u.obligations = &obligations{
		base: u.base, open: &u.index.open, items: p.Items, remarks: p.Remarks, views: u.views, finder: u.finder, messages: u.messages,
	}
	u.timeline = &timeline{
		base: u.base, recs: p.Recs, marks: p.Marks, rules: p.Rules, undelivered: p.Undelivered, lifetimes: p.Lifetimes,
		pins: s.pins, views: u.views, finder: u.finder,
	}
	u.contacts = &contacts{
		base: u.base, recs: p.Recs, people: p.People, arch: p.Arch, marks: p.Marks, screens: p.Screens, views: u.views, sender: u.sender,
		repairs: p.Repairs,
	}
	u.memberships = &memberships{base: u.base, rooms: p.Rooms, marks: p.Marks, inbox: p.Inbox, fallback: u.fallback}
	u.roomAccess = &roomAccess{base: u.base, rooms: p.Rooms, memberships: u.memberships}
	u.notices = &notices{
		base: u.base, recs: p.Recs, people: p.People, board: p.Board, arch: p.Arch, epochs: p.Epochs,
		oneSecret: p.OneSecret, oldKeys: p.OldKeys, inbox: p.Inbox, repairs: p.Repairs,
	}
	u.archiveQueue = &archiveQueue{base: u.base, queue: p.Queue, archivers: &s.archivers, messages: u.messages}
	u.logbook = &logbook{base: u.base, arch: p.Arch, remarks: p.Remarks, oldKeys: p.OldKeys}
	u.archiveInbox = &archiveInbox{base: u.base, inbox: p.Inbox, queue: p.Queue, arch: p.Arch, epochs: p.Epochs, public: key}
	u.linkedDevices = &linkedDevices{base: u.base, recs: p.Recs, key: key}
	u.importer = &importer{
		base: u.base, people: p.People, rooms: p.Rooms, marks: p.Marks, screens: p.Screens, incoming: p.Incoming,
	}
	u.typing = &typing{base: u.base, people: p.People, epochs: p.Epochs, marks: p.Marks}
	u.caller = Caller{base: u.base, epochs: p.Epochs, sender: u.sender}
}

func (s *Service) assembleTalk(u *Session) *talkParts {
	p := &u.parts
	return &talkParts{
		finder: u.finder,
		responder: &responder{
			base: u.base, remarks: p.Remarks, marks: p.Marks, screens: p.Screens, lifetimes: p.Lifetimes, outbox: p.Outbox,
			confirmations: p.Confirmations, fallback: u.fallback, messages: u.messages,
		},
		flags: &flags{
			base: u.base, people: p.People, marks: p.Marks, screens: p.Screens, shares: p.Shares, inbox: p.Inbox,
			views: u.views, messages: u.messages,
		},
		tracker: &tracker{base: u.base, marks: p.Marks, views: u.views, indexer: u.indexer},
		items:   &sharedItems{base: u.base, rooms: p.Rooms, remarks: p.Remarks, items: p.Items, drawers: p.Drawers, rules: p.Rules, outbox: p.Outbox},
		saved: &savedFiles{
			base: u.base, drawers: p.Drawers, rules: p.Rules, files: p.Files, lifetimes: p.Lifetimes, pins: s.pins,
			messages: u.messages,
		},
		transfers: &transfers{base: u.base, arch: p.Arch, screens: p.Screens, outbox: p.Outbox, views: u.views, messages: u.messages},
	}
}
