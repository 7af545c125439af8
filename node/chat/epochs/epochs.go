// Package epochs manages a user's sending keys: a conversation's members and archive user, the
// epoch in which a message is encrypted, and the start of new epochs.
//
// An epoch is the period for which a conversation uses one shared secret. It starts with
// "wraps": bundles that carry the secret, encrypted to one device's prekey each. A "reader",
// where the archive is concerned, is the archive user who gets a copy of every message. [Build]
// creates the components; start with [Epochs.EpochFor] and [Epochs.Seal].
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

// wrapPatience is how long an epoch stays in use while one of its wraps is unacknowledged. A
// wrap expires after the network's maximum lifetime. If the epoch stayed in use, a recipient
// who was away that long could still receive its later messages, but no longer their key.
const wrapPatience = 24 * time.Hour

// A wrapRecord is a wrap that this device sent and that its recipient has not confirmed. A wrap
// is a bundle that carries a new epoch's secret to one device.
type wrapRecord struct {
	Epoch envelope.EpochID `cbor:"1,keyasint"`
	At    int64            `cbor:"2,keyasint"`           // s of Clock.Elapsed
	Own   bool             `cbor:"3,keyasint,omitempty"` // it is for another device of this user
	// Homes are up to MaxHomes nodes that host the recipient and have taken the wrap. They let
	// the sender see that a message has reached the recipient's node. That node cannot report
	// it while the recipient is logged out, because it does not know the epoch's tags (bundle
	// addresses) yet. So any bundle of the epoch that one of these nodes takes counts as having
	// reached the recipient's node.
	Homes []identity.NodeID `cbor:"4,keyasint,omitempty"`
}

// MaxHomes limits how many of a recipient's nodes are remembered for one wrap.
const MaxHomes = 4

// LoadWraps reads the unconfirmed wraps, and deletes those that have expired.
func (ep *Epochs) LoadWraps() error {
	old := ep.Elapsed() - int64(ep.Cfg.MaxTTL/time.Second)
	for name, v := range ep.recs.Records(history.RecWrap) {
		id, err := bundle.ParseID(name[len(history.RecWrap):])
		if err != nil {
			return history.ErrShape
		}
		var w wrapRecord
		if identity.UnmarshalOpen(v, &w) != nil {
			continue // written by a later version, and kept for it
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

// Recipients lists the devices for which a conversation's messages are encrypted: those of the
// other members, this user's other devices, and those of the archive users. Devices without a
// usable prekey are left out. It returns false if that leaves no other member, or if
// ReaderRecipients does.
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
		out, ok = ep.addFederatedArchive(out)
	}
	if !ok {
		return out, false
	}
	return ep.ReaderRecipients(out)
}

// Reachable reports whether the keys needed to encrypt a message to a conversation are known.
func (ep *Epochs) Reachable(c identity.Conversation) bool {
	usable := func(d chat.Device) bool { return ep.PrekeyOf(d) != nil }
	_, archived := ep.ReaderRecipients(nil)
	return archived && slices.ContainsFunc(ep.people.Others(c), func(u identity.UserID) bool {
		return u != ep.User && slices.ContainsFunc(ep.Cfg.Roster.Devices(u), usable)
	})
}

// EpochFor returns the epoch in which to write to a conversation. It starts one if none has
// exactly the conversation's current devices.
func (ep *Epochs) EpochFor(ctx context.Context, c identity.Conversation, p bundle.Precedence) (envelope.EpochID, error) {
	return ep.EpochAmong(ctx, c, ep.people.Others(c), p)
}

// EpochAmong is EpochFor for some of the other members of a conversation.
func (ep *Epochs) EpochAmong(ctx context.Context, c identity.Conversation, others []identity.UserID, p bundle.Precedence) (envelope.EpochID, error) {
	return ep.epochAmong(ctx, c, others, p, false)
}

// EpochOfMessage is EpochAmong for a stored message. A message that is encrypted for the first
// time may reuse an earlier epoch. One that is being re-encrypted always uses the newest epoch,
// because it is resent for a recipient who could not decrypt it in an earlier one.
func (ep *Epochs) EpochOfMessage(ctx context.Context, r *history.Record, others []identity.UserID) (envelope.EpochID, error) {
	return ep.epochAmong(ctx, r.To(), others, r.Prec, len(r.Sealings()) == 0)
}

func (ep *Epochs) epochAmong(ctx context.Context, c identity.Conversation, others []identity.UserID, p bundle.Precedence, mayReuseEarlier bool) (envelope.EpochID, error) {
	if ep.arch.Archives() {
		return envelope.EpochID{}, chat.ErrReceiveOnly
	}
	to, ok := ep.recipients(others)
	if !ok {
		return envelope.EpochID{}, ErrNoKeys
	}
	members := ep.membersOf(ep.followAbsent(c, to))
	if err := ep.refreshForRestoredArchive(c, to); err != nil {
		return envelope.EpochID{}, err
	}
	if id, ok := ep.servingEpoch(c, members, others, mayReuseEarlier); ok {
		return id, nil
	}
	// No message of the epoch is readable without its key, so that precedes routine traffic.
	return ep.startEpoch(ctx, c, to, start{precedence: max(p, bundle.Priority)})
}

func (ep *Epochs) self() envelope.Member { return envelope.Member{User: ep.User, Device: ep.Device} }

// membersOf returns the members of an epoch that this device would start for some recipients.
func (ep *Epochs) membersOf(to []envelope.Recipient) []envelope.Member {
	members := []envelope.Member{ep.self()}
	for _, r := range to {
		members = append(members, envelope.Member{User: r.User, Device: r.Device, Flags: r.Flags})
	}
	return members
}

// servingEpoch returns an epoch in which a message to the members can be sent, if there is one.
func (ep *Epochs) servingEpoch(c identity.Conversation, members []envelope.Member, others []identity.UserID, mayReuseEarlier bool) (envelope.EpochID, bool) {
	if id, ok := ep.Ring.EpochFor(ep.SealedAs(c), members); ok && !ep.unconfirmed(id) && !(ep.Ring.Outdone(id) && ep.usesReplyKeys(id)) {
		info, _ := ep.Ring.Info(id)
		return id, !ep.chainTooLong(info)
	}
	return ep.reuse(c, members, others, mayReuseEarlier)
}

// unconfirmed reports whether a wrap of an epoch has been unacknowledged for longer than
// wrapPatience.
func (ep *Epochs) unconfirmed(id envelope.EpochID) bool {
	limit := ep.Elapsed() - int64(wrapPatience/time.Second)
	for _, w := range ep.Wraps {
		if w.Epoch == id && w.At < limit {
			return true
		}
	}
	return false
}

// A start says how an epoch is started.
type start struct {
	precedence   bundle.Precedence // of its bundles
	standby      time.Duration     // if it is made ahead: how long the epoch in use goes on serving
	deal         bool              // in a large room, deal a key tree even if another way is cheaper
	otherKeepers []envelope.Member // of the room's other key tree
}

// startEpoch starts an epoch. If it succeeds, the epoch's tags are watched and the mesh agent
// has its wraps. After an error or a crash the keyring does not use the epoch.
func (ep *Epochs) startEpoch(ctx context.Context, c identity.Conversation, to []envelope.Recipient, how start) (envelope.EpochID, error) {
	if err := ep.board.MayWrite(); err != nil {
		// This machine was replaced by a restored one. If it started an epoch, the other
		// members would reply in that epoch, which the restored machine cannot read.
		return envelope.EpochID{}, err
	}
	opts := envelope.EpochOptions{
		Group: c, Border: ep.people.borderOf(c), Standby: how.standby,
		Header: func(tag identity.Tag, purge envelope.PurgeKey) ([]byte, error) {
			// A wrap must outlive every message of its epoch.
			h, err := ep.Header(tag, how.precedence, ep.Cfg.MaxTTL, bundle.PurgeKey(purge), bundle.KindEpoch, 0)
			return h.Raw(), err
		},
	}
	if opts.Border.IsZero() && ep.needsLargeEpoch(c, to) {
		return ep.startLarge(ctx, to, opts, how)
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

// noteWraps builds the bundles of the wraps. It stores the epoch's tags, and a record of each
// wrap until that is confirmed.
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

// noteWeak marks a large room's epoch as lacking forward secrecy. That is so if its secret is
// sent under a last-resort (long-lived) prekey, or within another epoch that lacks forward
// secrecy.
func (ep *Epochs) noteWeak(t *history.Tx, s envelope.Start, direct map[identity.DeviceID]envelope.EpochID) {
	pairs := s.Transport == envelope.TransportPairs
	if s.Step != nil && !pairs && ep.IsWeak(s.In) || pairs && slices.ContainsFunc(slices.Collect(maps.Values(direct)), ep.IsWeak) ||
		slices.ContainsFunc(s.Warm, func(d identity.DeviceID) bool { return ep.IsWeak(direct[d]) }) ||
		slices.ContainsFunc(s.Wraps, func(w envelope.Wrap) bool { return w.NoFS }) {
		ep.recs.Set(t, history.RecWeak+s.ID.String(), true)
	}
}

// IsWeak reports whether an epoch was started without forward secrecy.
func (ep *Epochs) IsWeak(id envelope.EpochID) bool { return ep.recs.Has(history.RecWeak + id.String()) }

// isOwn tells whether a device is one of this user's.
func (ep *Epochs) isOwn(d identity.DeviceID) bool {
	dev, ok := ep.Cfg.Roster.Device(d)
	return ok && dev.User == ep.User
}

// AtHome reports whether one of nodes hosts the recipient of a direct epoch. It is false for
// groups, where no single node stands for all recipients.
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

// ConfirmWrap forgets a wrap that its recipient has purged, or that has expired. It reports
// whether id was such a wrap.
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
		// The stored record remains, and is deleted at a later login.
		ep.Cfg.Log.Warn("chat: forget epoch start", "err", err)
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
		// RecTags is deleted last, because the outer loop finds the epoch by that record.
		for _, prefix := range []string{history.RecWeak, history.RecWorn, history.RecHomes, history.RecShown, history.RecSeen, history.RecFetched, history.RecFiles, history.RecNewest, history.RecAcked, history.RecTags} {
			if err := ep.recs.Forget(prefix + id.String()); err != nil {
				return err
			}
		}
	}
	return nil
}

// Parts holds one user's components for contacts and keys, together with the storage below them.
type Parts struct {
	history.Parts

	People    *People
	Board     *Board
	Arch      *Archive
	Epochs    *Epochs
	ReplyKeys *ReplyKeys
	OneSecret *OneSecret
	Issuer    *Issuer
}

// Deps holds the components' dependencies on their session and on the node.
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
	u.ReplyKeys = &ReplyKeys{Owner: own, offered: make(map[identity.DeviceID]*offerCount), arch: u.Arch, epochs: u.Epochs}
	u.OneSecret = &OneSecret{Owner: own, hist: u.Hist, recs: u.Recs, people: u.People, epochs: u.Epochs}
	u.Issuer = &Issuer{Owner: own, hist: u.Hist, epochs: u.Epochs, rooms: make(map[identity.Conversation]*roomTurn), login: own.Cfg.Clock.Elapsed()}
	u.Hist.OnShut(func() { u.Epochs.Ring, u.Recs.Vals = nil, nil })
	u.Hist.OnShut(func() { clear(u.Epochs.spareKeys) })
	return u
}

// Epochs manages the keys of a user's conversations. It determines a message's recipient
// devices, selects or starts its epoch, and encrypts it.
type Epochs struct {
	history.Owner
	Watched *Watched
	hist    *history.History
	recs    *history.Records
	stamps  *history.Stamps
	people  *People
	board   *Board
	arch    *Archive

	destinations destinationCache

	Ring    *envelope.Keyring                             // nil once the user is locked
	Offered map[identity.DeviceID][]identity.PrekeyBundle // prekeys received within rekey requests
	Wraps   map[bundle.ID]wrapRecord                      // own wraps that are not acknowledged
	Unshown bool                                          // publishing the prekeys has failed or is still to do; ShowAgain retries it

	publishedAt time.Time // by chat.KeyTime, of the last call of PublishPrekeys

	Standing standing.Judge // judges revoked and expired devices, for the bundle being opened

	verified map[identity.DeviceID][32]byte // hash of the prekey whose signature was checked last
	sent     map[bundle.ID]*sentWrap        // wraps that this device has submitted
	series   map[bundle.ID]series           // series of live positions, by the bundle of the newest

	spareKeys map[bundle.ID]envelope.SpareKey // of archived messages, from their sealing until Hand
}

// OfEpoch returns the conversation that an epoch belongs to. It returns zero if the epoch is
// unknown or has only this user.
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

// SealedAs returns the ID by which the keyring knows a conversation.
func (ep *Epochs) SealedAs(c identity.Conversation) envelope.ConversationID {
	realm := cmp.Or(ep.people.borderOf(c), ep.Cfg.Network)
	if c.Kind == identity.Direct {
		return envelope.DirectConversation(realm, ep.User, c.ID)
	}
	return envelope.GroupConversation(realm, c)
}

// PrekeyOf returns the verified prekey with which to encrypt to a device, or nil if none is usable.
func (ep *Epochs) PrekeyOf(d chat.Device) *identity.PrekeyBundle {
	network := ep.Cfg.Network
	if other := ep.Cfg.Partners.Of(d.User); other != nil {
		network = other.Abroad.Network
		if !other.Lets(ep.User) {
			return nil
		}
	}
	known := append(slices.Clone(ep.Offered[d.ID]), d.Prekeys...)
	// A restored device may have lost its earlier prekeys, even those that are valid by date.
	restored := lastRestore(known)
	known = slices.DeleteFunc(known, func(p identity.PrekeyBundle) bool { return p.Number != 0 && prekey.RestoredAt(p.Number)+1 < restored })
	p := prekey.Choose(known, chat.CredentialTime(ep.Cfg.Clock), ep.Cfg.MaxDelay, !ep.Cfg.NoLastResort)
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

// ArchiveFlags returns FlagArchive if an epoch includes an archive user, otherwise 0. Relays
// keep bundles with this flag for the archive even after other readers have purged them.
func (ep *Epochs) ArchiveFlags(e envelope.EpochID) bundle.Flags {
	info, _ := ep.Ring.Info(e)
	if slices.ContainsFunc(info.Members, func(m envelope.Member) bool { return m.Flags&envelope.MemberCompliance != 0 }) {
		return bundle.FlagArchive
	}
	return 0
}

// IsArchive reports whether this device is in epoch e as an archive user.
func (ep *Epochs) IsArchive(e envelope.EpochID) bool {
	info, ok := ep.Ring.Info(e)
	return ok && info.Members[info.Slot].Flags&envelope.MemberCompliance != 0
}

// archiveTags returns the tags of the epochs in which this device is an archive user.
func (ep *Epochs) archiveTags() map[identity.Tag]bool {
	out := make(map[identity.Tag]bool)
	for _, t := range ep.Ring.ReaderTags() {
		out[t] = true
	}
	return out
}

// OtherThan returns the ID and kind of epoch e's conversation as user u sees it: the other user
// of a direct chat, or the group.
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

// LookupSigner is the keyring's lookup of a signing device. It also finds revoked and expired
// devices, so the inbox must decide for each message whether to accept such a signer. For the
// bundles that start an epoch, that decision is made here, because the keyring keeps every
// epoch that it opens.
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

// LookupDevice finds a device whose messages are currently accepted.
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

// PublishPrekeys publishes this device's prekeys, so that others can encrypt to it. The network
// accepts them only once it has the device's certificate, which can take a moment after a first
// login. They are published when the session's lock is released. A failure sets Unshown.
func (ep *Epochs) PublishPrekeys(ctx context.Context) {
	if d, ok := ep.Cfg.Roster.Device(ep.Device); ok && ep.board.MayWrite() == nil {
		ep.Ring.Known(d.Ends, d.LastResort())
	}
	retrying := ep.Unshown
	ep.Unshown, ep.publishedAt = false, chat.KeyTime(ep.Cfg.Clock)
	failed := func(err error) {
		if !history.Quiet(err) && !retrying {
			ep.Cfg.Log.Warn("chat: prekeys are not published yet", "err", err)
		}
		ep.Unshown = true
	}
	prekeys, err := ep.Ring.Publications()
	ep.hist.Writer.Checkpoint() // others encrypt to these keys, so damage to the store must not lose them
	if err == nil {
		ep.hist.Writer.Unlocked(func() error { return ep.Cfg.Roster.PublishPrekeys(ctx, ep.Device, prekeys) }, failed)
		err = ep.Watch(ctx)
	}
	if err != nil {
		failed(err)
	}
}

// ShowAgain publishes prekeys that could not be published before, or that may be out of date
// because the clock has stepped ahead.
func (ep *Epochs) ShowAgain(ctx context.Context) {
	const staleAfter = 2 * time.Hour // a session publishes them every hour
	if ep.Unshown || chat.KeyTime(ep.Cfg.Clock).Sub(ep.publishedAt) > staleAfter {
		ep.PublishPrekeys(ctx)
	}
}
