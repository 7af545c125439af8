// Package epochs manages a user's sending keys: a conversation's members and archive user,
// the epoch in which a message is encrypted, and the start of new epochs.
package epochs

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/standing"
)

// ErrNoKeys means that no device of the recipient has a usable prekey here.
var ErrNoKeys = errors.New("chat: no keys of the recipient")

// wrapPatience is how long an epoch is written in although its start was not
// acknowledged. The start dies with the network's longest lifetime; messages
// written much later would outlive what opens them.
const wrapPatience = 24 * time.Hour

// A wrapRecord is one of our epoch starts that its reader has not confirmed.
type wrapRecord struct {
	Epoch envelope.EpochID `cbor:"1,keyasint"`
	At    int64            `cbor:"2,keyasint"` // s of Clock.Elapsed
	Own   bool             `cbor:"3,keyasint,omitempty"`
	// Homes are nodes that serve the reader and have taken it. A locked reader's
	// node cannot know the epoch's own tags yet, so whatever else of the epoch
	// they take is at the reader's node too. At most maxHomes.
	Homes []identity.NodeID `cbor:"4,keyasint,omitempty"`
}

const MaxHomes = 4

func (ep *Epochs) LoadWraps() error {
	old := ep.Elapsed() - int64(ep.Cfg.MaxTTL/time.Second)
	for name, v := range ep.recs.Records(history.RecWrap) {
		id, err := bundle.ParseID(name[len(history.RecWrap):])
		if err != nil {
			return history.ErrShape
		}
		var w wrapRecord
		if identity.UnmarshalOpen(v, &w) != nil {
			continue // of a later version, which will know it again
		}
		if w.At < old {
			if err := ep.recs.PutRecord(name, nil); err != nil && !errors.Is(err, chat.ErrFull) {
				return err
			}
			continue
		}
		ep.Wraps[id], ep.sent[id] = w, &sentWrap{epoch: w.Epoch, at: w.At}
	}
	ep.forgetSent()
	return nil
}

// Recipients lists the devices a message in a conversation is sealed for: all
// of the others, and the other ones of our own, as far as they have usable
// prekeys, and the compliance readers'. ok is false when none of the others'
// has, or none of a reader's.
func (ep *Epochs) Recipients(c identity.Conversation) (out []envelope.Recipient, ok bool) {
	return ep.recipients(ep.people.Others(c))
}

func (ep *Epochs) recipients(others []identity.UserID) (out []envelope.Recipient, ok bool) {
	for _, user := range append(slices.Clip(others), ep.User) {
		for _, d := range ep.Cfg.Roster.Devices(user) {
			r, usable := ep.Recipient(d, 0)
			if d.ID == ep.Device || !usable {
				continue
			}
			out = append(out, r)
			ok = ok || user != ep.User
		}
	}
	if ok {
		out, ok = ep.readersAbroad(out)
	}
	if !ok {
		return out, false
	}
	return ep.ReaderRecipients(out)
}

// Reachable tells whether a message in a conversation could be sealed now.
func (ep *Epochs) Reachable(c identity.Conversation) bool {
	usable := func(d chat.Device) bool { return ep.PrekeyOf(d) != nil }
	_, archived := ep.ReaderRecipients(nil)
	return archived && slices.ContainsFunc(ep.people.Others(c), func(u identity.UserID) bool {
		return u != ep.User && slices.ContainsFunc(ep.Cfg.Roster.Devices(u), usable)
	})
}

// EpochFor returns the epoch to write to a conversation in, starting one if
// there is none for exactly the devices of now.
func (ep *Epochs) EpochFor(ctx context.Context, c identity.Conversation, p bundle.Precedence) (envelope.EpochID, error) {
	return ep.EpochAmong(ctx, c, ep.people.Others(c), p)
}

// EpochAmong is EpochFor for some of the other members of a conversation.
func (ep *Epochs) EpochAmong(ctx context.Context, c identity.Conversation, others []identity.UserID, p bundle.Precedence) (envelope.EpochID, error) {
	return ep.epochAmong(ctx, c, others, p, false)
}

// EpochOfMessage is EpochAmong for a row. What is sealed again goes in the newest epoch, since
// a reader could not open an earlier one.
func (ep *Epochs) EpochOfMessage(ctx context.Context, r *history.Record, others []identity.UserID) (envelope.EpochID, error) {
	return ep.epochAmong(ctx, r.To(), others, r.Prec, len(r.Sealings()) == 0)
}

func (ep *Epochs) epochAmong(ctx context.Context, c identity.Conversation, others []identity.UserID, p bundle.Precedence, earlier bool) (envelope.EpochID, error) {
	if ep.arch.Archives() {
		return envelope.EpochID{}, chat.ErrReceiveOnly
	}
	to, ok := ep.recipients(others)
	if !ok {
		return envelope.EpochID{}, ErrNoKeys
	}
	members := []envelope.Member{{User: ep.User, Device: ep.Device}}
	for _, r := range to {
		members = append(members, envelope.Member{User: r.User, Device: r.Device, Flags: r.Flags})
	}
	if id, ok := ep.Ring.EpochFor(ep.SealedAs(c), members); ok && !ep.unconfirmed(id) && !(ep.usesReplyKeys() && ep.Ring.Outdone(id)) {
		return id, nil
	}
	if id, ok := ep.reuse(c, members, others, earlier); ok {
		return id, nil
	}
	return ep.startEpoch(ctx, c, to, p)
}

// unconfirmed tells whether the start of an epoch has been under way for too
// long.
func (ep *Epochs) unconfirmed(id envelope.EpochID) bool {
	limit := ep.Elapsed() - int64(wrapPatience/time.Second)
	for _, w := range ep.Wraps {
		if w.Epoch == id && w.At < limit {
			return true
		}
	}
	return false
}

// startEpoch starts an epoch: its tags are watched, its wraps are in the
// agent's custody when it returns nil. After an error or a crash the keyring
// does not use it.
func (ep *Epochs) startEpoch(ctx context.Context, c identity.Conversation, to []envelope.Recipient, p bundle.Precedence) (envelope.EpochID, error) {
	if err := ep.board.MayWrite(); err != nil {
		return envelope.EpochID{}, err // the other board could not read it, and would be written to in it
	}
	opts := envelope.EpochOptions{
		Group: c, Border: ep.people.borderOf(c),
		Header: func(tag identity.Tag, purge envelope.PurgeKey) ([]byte, error) {
			// Nothing of the epoch can be read without it, so it goes ahead of
			// routine mail and lives as long as the network permits.
			h, err := ep.Header(tag, max(p, bundle.Priority), ep.Cfg.MaxTTL, bundle.PurgeKey(purge), bundle.KindEpoch, 0)
			return h.Raw(), err
		},
	}
	if opts.Border.IsZero() && ep.large(c, to) {
		return ep.startLarge(ctx, to, opts, max(p, bundle.Priority))
	}
	id, wraps, err := ep.Ring.StartEpoch(to, opts)
	if err != nil {
		return id, fmt.Errorf("chat: start epoch: %w", err)
	}
	bundles, err := ep.noteWraps(ctx, id, wraps)
	if err != nil {
		return id, err
	}
	if err := ep.Watch(ctx); err != nil {
		return id, err
	}
	for i, b := range bundles {
		d, _ := ep.Cfg.Roster.Device(wraps[i].Device)
		readers := ep.nodesOf(d.User, d.ID)
		ep.sent[b.ID()] = &sentWrap{epoch: id, readers: readers, at: ep.Elapsed()}
		if err := ep.Hand(ctx, id, b, readers); err != nil {
			return id, fmt.Errorf("chat: hand over epoch start: %w", err)
		}
	}
	return id, nil
}

// noteWraps makes the bundles of the wraps and remembers them until they are
// confirmed, and the tags of their epoch.
func (ep *Epochs) noteWraps(ctx context.Context, id envelope.EpochID, wraps []envelope.Wrap) ([]bundle.Bundle, error) {
	t := ep.hist.Begin()
	ep.NoteTags(t, id)
	var bundles []bundle.Bundle
	for _, w := range wraps {
		h, err := bundle.ParseHeader(w.Header)
		if err != nil {
			return nil, fmt.Errorf("chat: epoch start: %w", err)
		}
		b := bundle.Bundle{Hop: bundle.Hop{Count: ep.hist.FirstHops(h.Tag)}, Header: h, Payload: w.Payload}
		bundles = append(bundles, b)
		rec := wrapRecord{Epoch: id, At: ep.Elapsed(), Own: ep.isOwn(w.Device)}
		ep.recs.Set(t, history.RecWrap+b.ID().String(), rec)
		t.Then(func() { ep.Wraps[b.ID()] = rec })
		if w.NoFS {
			ep.recs.Set(t, history.RecWeak+id.String(), true)
		}
	}
	return bundles, ep.hist.Commit(ctx, t)
}

// noteWeak marks a large epoch whose secret goes under a last resort, or under keys that did.
func (ep *Epochs) noteWeak(t *history.Tx, s envelope.Start, direct map[identity.DeviceID]envelope.EpochID) {
	pairs := s.Transport == envelope.TransportPairs
	if s.Step != nil && !pairs && ep.IsWeak(s.In) || pairs && slices.ContainsFunc(slices.Collect(maps.Values(direct)), ep.IsWeak) ||
		slices.ContainsFunc(s.Warm, func(d identity.DeviceID) bool { return ep.IsWeak(direct[d]) }) ||
		slices.ContainsFunc(s.Wraps, func(w envelope.Wrap) bool { return w.NoFS }) {
		ep.recs.Set(t, history.RecWeak+s.ID.String(), true)
	}
}

func (ep *Epochs) IsWeak(id envelope.EpochID) bool { return ep.recs.Has(history.RecWeak + id.String()) }

// isOwn tells whether a device is one of this user's.
func (ep *Epochs) isOwn(d identity.DeviceID) bool {
	dev, ok := ep.Cfg.Roster.Device(d)
	return ok && dev.User == ep.User
}

// AtHome tells whether one of nodes serves the recipient of an epoch. No single
// node stands for all recipients in a group.
func (ep *Epochs) AtHome(id envelope.EpochID, nodes ...identity.NodeID) bool {
	if ep.OfEpoch(id).Kind != identity.Direct {
		return false
	}
	var homes []identity.NodeID
	ep.recs.Read(history.RecHomes+id.String(), &homes)
	for _, w := range ep.Wraps {
		if w.Epoch == id {
			homes = append(homes, w.Homes...)
		}
	}
	return slices.ContainsFunc(nodes, func(n identity.NodeID) bool { return slices.Contains(homes, n) })
}

// ConfirmWrap forgets a wrap that its reader has purged, or that has expired.
func (ep *Epochs) ConfirmWrap(id bundle.ID) bool {
	w, ok := ep.Wraps[id]
	if !ok {
		return false
	}
	if len(w.Homes) > 0 {
		b, err := identity.Marshal(w.Homes)
		if err == nil {
			err = ep.recs.PutRecord(history.RecHomes+w.Epoch.String(), b)
		}
		if err != nil {
			ep.Cfg.Log.Warn("chat: cannot record where a recipient is", "err", err)
		}
	}
	delete(ep.Wraps, id)
	if err := ep.recs.PutRecord(history.RecWrap+id.String(), nil); err != nil {
		ep.Cfg.Log.Warn("chat: forget epoch start", "err", err) // forgotten at the next unlocking
	}
	return true
}

// ForgetEpochs drops the records of epochs that the keyring has destroyed.
func (ep *Epochs) ForgetEpochs() error {
	ep.forgetSent()
	for name := range ep.recs.Records(history.RecTags) {
		var id envelope.EpochID
		if id.UnmarshalText([]byte(name[len(history.RecTags):])) != nil {
			return history.ErrShape
		}
		if _, ok := ep.Ring.Info(id); ok || ep.Ring.Later(id) {
			continue
		}
		for _, prefix := range []string{history.RecWeak, history.RecHomes, history.RecShown, history.RecSeen, history.RecFetched, history.RecFiles, history.RecNewest, history.RecAcked, history.RecTags} { // what finds them last
			if err := ep.recs.Forget(prefix + id.String()); err != nil {
				return err
			}
		}
	}
	return nil
}

// Parts are whom a user writes with, and the keys for it.
type Parts struct {
	history.Parts

	People    *People
	Board     *Board
	Arch      *Archive
	Epochs    *Epochs
	ReplyKeys *ReplyKeys
	OneSecret *OneSecret
}

// Deps is what the parts need from their session and from the node.
type Deps struct {
	Watched *Watched
	// Rooms returns the user's rooms, which are built on these parts. Build does not call it.
	Rooms func() Rooms
}

// Build makes the parts in dependency order.
func Build(own history.Owner, below history.Parts, d Deps) Parts {
	var u Parts
	u.Parts = below
	u.Board = &Board{Owner: own, recs: u.Recs}
	u.Arch = &Archive{Owner: own, TurnedAway: make(map[bundle.ID]refusal), recs: u.Recs}
	u.People = &People{Owner: own, hist: u.Hist, recs: u.Recs, arch: u.Arch, deps: &d}
	u.Epochs = &Epochs{
		Owner: own, Offered: make(map[identity.DeviceID][]identity.PrekeyBundle), Wraps: make(map[bundle.ID]wrapRecord),
		hist: u.Hist, recs: u.Recs, stamps: u.Stamps, people: u.People, board: u.Board, arch: u.Arch, Watched: d.Watched,
		verified: make(map[identity.DeviceID][32]byte), sent: make(map[bundle.ID]*sentWrap),
	}
	u.ReplyKeys = &ReplyKeys{Owner: own, offered: make(map[identity.DeviceID]*offers), arch: u.Arch, epochs: u.Epochs}
	u.OneSecret = &OneSecret{Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, epochs: u.Epochs}
	u.Hist.OnShut(func() { u.Epochs.Ring, u.Recs.Vals = nil, nil })
	return u
}

// Epochs has the keys of conversations: for whom something is sealed, in which epoch,
// and how a new one begins.
type Epochs struct {
	history.Owner
	Watched *Watched
	hist    *history.History
	recs    *history.Records
	stamps  *history.Stamps
	people  *People
	board   *Board
	arch    *Archive

	Ring    *envelope.Keyring                             // nil once the user is locked
	Offered map[identity.DeviceID][]identity.PrekeyBundle // prekeys that came inside a seal
	Wraps   map[bundle.ID]wrapRecord                      // own wraps that are not acknowledged
	Unshown bool                                          // the prekeys could not be published; tried again soon

	Standing standing.Judge // of former devices, in the bundle that is being opened

	verified map[identity.DeviceID][32]byte // hash of the prekey whose signature was checked last
	sent     map[bundle.ID]*sentWrap
	series   map[bundle.ID]series // by its newest position
}

// OfEpoch is the conversation that an epoch belongs to; zero if the epoch is
// not known, or this user alone is in it.
func (ep *Epochs) OfEpoch(e envelope.EpochID) identity.Conversation {
	info, _ := ep.Ring.Info(e)
	if !info.Group.IsZero() {
		return info.Group
	}
	for _, m := range info.Members {
		if m.User != ep.User && m.Flags&envelope.MemberCompliance == 0 {
			return identity.With(m.User)
		}
	}
	return identity.Conversation{}
}

// SealedAs is the name that the keyring has for a conversation.
func (ep *Epochs) SealedAs(c identity.Conversation) envelope.ConversationID {
	realm := cmp.Or(ep.people.borderOf(c), ep.Cfg.Network)
	if c.Kind == identity.Direct {
		return envelope.DirectConversation(realm, ep.User, c.ID)
	}
	return envelope.GroupConversation(realm, c)
}

// ReaderRecipients adds the readers' devices to the recipients of an epoch. ok
// is false when a reader cannot be reached: then nothing may be sent.
func (ep *Epochs) ReaderRecipients(out []envelope.Recipient) ([]envelope.Recipient, bool) {
	for _, r := range ep.arch.State.Readers {
		usable := r.User == ep.User
		for _, d := range ep.Cfg.Roster.Devices(r.User) {
			p := ep.PrekeyOf(d)
			if d.ID == ep.Device || p == nil {
				continue
			}
			usable = true
			out = append(out, envelope.Recipient{User: d.User, Device: d.ID, DeviceKey: d.Key, Prekey: p, Flags: envelope.MemberCompliance})
		}
		if !usable {
			return out, false
		}
	}
	return out, true
}

// PrekeyOf is the prekey to seal to a device with, nil if none is usable.
func (ep *Epochs) PrekeyOf(d chat.Device) *identity.PrekeyBundle {
	network := ep.Cfg.Network
	if other := ep.Cfg.Partners.Of(d.User); other != nil {
		if network = other.Abroad.Network; !other.Lets(ep.User) {
			return nil
		}
	}
	known := append(slices.Clone(ep.Offered[d.ID]), d.Prekeys...)
	// A restored device may have lost its earlier prekeys, however well their dates fit.
	restored := lastRestore(known)
	known = slices.DeleteFunc(known, func(p identity.PrekeyBundle) bool { return p.Number != 0 && prekey.RestoredAt(p.Number)+1 < restored })
	p := prekey.Choose(known, ep.Cfg.Clock.Now(), ep.Cfg.MaxDelay, !ep.Cfg.NoLastResort)
	if p == nil {
		return nil
	}
	if sum := sha256.Sum256(p.Raw()); ep.verified[d.ID] != sum {
		if !p.Verify(network, d.Key) {
			return nil
		}
		ep.verified[d.ID] = sum
	}
	return p
}

// ArchiveFlags are the header's flags of what is sealed in an epoch: relays keep for
// a compliance reader what the others have purged.
func (ep *Epochs) ArchiveFlags(e envelope.EpochID) bundle.Flags {
	info, _ := ep.Ring.Info(e)
	if slices.ContainsFunc(info.Members, func(m envelope.Member) bool { return m.Flags&envelope.MemberCompliance != 0 }) {
		return bundle.FlagArchive
	}
	return 0
}

// IsArchive tells whether a message came to this device as a compliance reader.
func (ep *Epochs) IsArchive(e envelope.EpochID) bool {
	info, ok := ep.Ring.Info(e)
	return ok && info.Members[info.Slot].Flags&envelope.MemberCompliance != 0
}

// archiveTags are the tags of epochs in which this device is a reader.
func (ep *Epochs) archiveTags() map[identity.Tag]bool {
	out := make(map[identity.Tag]bool)
	for _, t := range ep.Ring.ReaderTags() {
		out[t] = true
	}
	return out
}

// OtherThan is the other user of a direct conversation, or the group.
func (ep *Epochs) OtherThan(e envelope.EpochID, u identity.UserID) ([16]byte, identity.ConversationKind) {
	info, _ := ep.Ring.Info(e)
	if !info.Group.IsZero() {
		return info.Group.ID, info.Group.Kind
	}
	for _, m := range info.Members {
		if m.User != u && m.Flags&envelope.MemberCompliance == 0 {
			return m.User, identity.Direct
		}
	}
	return u, identity.Direct // notes to oneself
}

// LookupSigner is the keyring's view of the roster. It has former devices too, so the
// inbox judges each message by its standing. An epoch is judged here: to open it is to keep it.
func (ep *Epochs) LookupSigner(id identity.DeviceID) (envelope.Device, bool) {
	if d, ok := ep.LookupDevice(id); ok {
		return d, true
	}
	st, chain := ep.Standing.Of(id)
	if st == standing.None || ep.Standing.Start && !st.Opens(ep.arch.Archives()) && (st != standing.Late || ep.lateStarts(id) >= maxLateStarts) {
		return envelope.Device{}, false
	}
	return envelope.Device{User: chain.Leaf().UserID(), Key: chain.Leaf().Key}, true
}

// LookupDevice finds a device whose messages are believed now.
func (ep *Epochs) LookupDevice(id identity.DeviceID) (envelope.Device, bool) {
	d, ok := ep.Cfg.Roster.Device(id)
	if !ok {
		return envelope.Device{}, false
	}
	if u, ok := ep.Cfg.Roster.User(d.User); !ok || u.Frozen || ep.people.Apart(d.User) {
		return envelope.Device{}, false
	}
	return envelope.Device{User: d.User, Key: d.Key}, true
}

// PublishPrekeys lets others seal to this device. The network takes prekeys of a
// device only once it has the device's certificate: after a first login that may
// be a moment away.
func (ep *Epochs) PublishPrekeys(ctx context.Context) {
	if d, ok := ep.Cfg.Roster.Device(ep.Device); ok && ep.board.MayWrite() == nil {
		ep.Ring.Known(d.Ends, d.LastResort())
	}
	prekeys, err := ep.Ring.Publications()
	if err == nil {
		err = ep.Cfg.Roster.PublishPrekeys(ctx, ep.Device, prekeys)
	}
	if err == nil {
		err = ep.Watch(ctx)
	}
	if err != nil && !history.Quiet(err) && !ep.Unshown {
		ep.Cfg.Log.Warn("chat: prekeys are not published yet", "err", err)
	}
	ep.Unshown = err != nil
}

// ShowAgain publishes prekeys that could not be published before.
func (ep *Epochs) ShowAgain(ctx context.Context) {
	if ep.Unshown {
		ep.PublishPrekeys(ctx)
	}
}
