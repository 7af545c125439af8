// Package items implements replicated values, such as map objects, that a conversation's
// members share. Each version is a hidden stored message (a "row") that is sent and expires
// like a text. The same version wins on every device, in any order of arrival, and the others
// are erased.
//
// Start with [Shelf]. mesh/envelope/ENVELOPE.md, section 15, has the rules.
package items

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// Rows holds callbacks into package delivery, which imports this package.
type Rows struct {
	Withheld func(*history.Record) string     // the group whose policy withholds a row, or ""
	Hidden   func(identity.Conversation) bool // whether the user has blocked or declined the conversation
	// Drop erases rows, and purges from the mesh those that this device sent.
	Drop func(context.Context, []*history.Record) error
	// Give sends a row that this device wrote again, to additional users.
	Give func(context.Context, *history.Record, []identity.UserID) error
}

// A Shelf is the store of one user's items. It selects each item's winning version and enforces
// the authors' quotas. The session's lock guards it.
type Shelf struct {
	history.Owner
	hist   *history.History
	stamps *history.Stamps
	people *epochs.People
	epochs *epochs.Epochs
	rooms  *rooms.Rooms
	rows   Rows

	usage          map[account]usage
	counted        int64                                       // when usage was counted, in seconds of Clock.Elapsed
	membersServed  map[identity.Conversation][]identity.UserID // per room, the members at the last Give
	noRescanNeeded bool                                        // false if a change requires all saved items to be examined; see Stirred
	written        []Ref                                       // saved items with a new version; see Written
}

// New returns the shelf of a user.
func New(own history.Owner, below epochs.Parts, rs *rooms.Rooms, rows Rows) *Shelf {
	return &Shelf{Owner: own, hist: below.Hist, stamps: below.Stamps, people: below.People, epochs: below.Epochs, rooms: rs, rows: rows}
}

func (sh *Shelf) author(r *history.Record) identity.UserID {
	if r.Out {
		return sh.User
	}
	return r.By()
}

// compare orders the versions of an item; the greater wins. At equal version numbers a deletion
// wins, so that an item with the maximum number can still be deleted.
func compare(a, b *history.Record) int {
	if a.Item.Copy != b.Item.Copy {
		if a.Item.Copy {
			return -1
		}
		return 1
	}
	void := func(r *history.Record) int { return 1 - min(len(r.Item.Body), 1) }
	return cmp.Or(cmp.Compare(a.Version(), b.Version()), void(a)-void(b), cmp.Compare(a.Item.Lasting.Age, b.Item.Lasting.Age), cmp.Compare(a.SentMS, b.SentMS),
		bytes.Compare(a.From[:], b.From[:]), bytes.Compare(a.Item.Body, b.Item.Body))
}

func (sh *Shelf) expired(r *history.Record) bool {
	if e := importedEvent(r); e != nil {
		return sh.isClosed(r, e)
	}
	return r.Gone || sh.Elapsed() >= r.Ends && !r.Saved()
}

func (sh *Shelf) live(r *history.Record) bool { return !sh.expired(r) && len(r.Item.Body) > 0 }

// current returns the winning row of each item whose ItemPlace starts with prefix. Rows that a
// policy withholds are ignored.
func (sh *Shelf) current(prefix []byte) (out []*history.Record, err error) {
	for r, err := range sh.hist.Items(prefix) {
		switch last := len(out) - 1; {
		case err != nil:
			return nil, fmt.Errorf("chat: read items: %w", err)
		case sh.rows.Withheld(r) != "":
		case last < 0 || !bytes.Equal(out[last].Item.Place, r.Item.Place):
			out = append(out, r)
		case compare(r, out[last]) > 0:
			out[last] = r
		}
	}
	return out, nil
}

// List implements chat.Items.List. It returns the winning versions of the items in a space
// (namespace) or, if key is not empty, of those with that key.
func (sh *Shelf) List(space, key string) (out []chat.Item, err error) {
	rows, err := sh.current(sh.hist.ItemPrefix(space, key))
	slices.SortFunc(rows, compare)
	for _, r := range rows {
		if !sh.expired(r) && !sh.rows.Hidden(r.To()) && strings.HasPrefix(r.Item.Space+"/", space+"/") {
			out = append(out, sh.View(r))
		}
	}
	return out, err
}

// View converts a row that has its content to the item that clients see.
func (sh *Shelf) View(r *history.Record) chat.Item {
	v := chat.Item{
		In: r.To(), Everybody: rooms.OfEverybody(sh.rooms, r.To()), Space: r.Item.Space, Key: r.Item.Key, Deleted: !sh.live(r), Personal: r.Item.Personal,
		Version: r.Version(), Since: sh.since(r), Author: sh.people.Person(sh.author(r)), Precedence: r.Prec,
		Changed: sh.stamps.Wrote(r), Came: sh.stamps.Wrote(r), Expires: sh.Cfg.Clock.Now().Add(r.Left(sh.Elapsed())),
	}
	v.Skew = sh.stamps.Skew(r)
	v.MayBeOld, v.Dated = sh.stamps.MayBeOld(r)
	if !v.Deleted {
		v.Body = r.Item.Body
		v.HasFile = r.File != nil && r.File.Done
	}
	if e := importedEvent(r); e != nil && !v.Deleted {
		sh.viewImported(&v, r, *e)
	}
	if !r.Out || r.Synced {
		v.Came = sh.stamps.Got(r)
		if r.AwaitsFetch() {
			v.FetchID = r.Msg
		}
		return v
	}
	v.StandIn = r.Item.Personal && r.Prec == bundle.Flash && r.Kind == chat.KindRoom && rooms.Overfull(sh.rooms)
	states, fetched := r.States(), r.FetchedBy()
	v.Readers, v.Failed = len(states), r.State == chat.StateFailed
	if r.Kind == identity.Direct {
		v.Readers, states = 1, map[identity.UserID]chat.State{r.In: states[identity.UserID{}]}
		fetched[r.In] = fetched[identity.UserID{}]
	}
	for u, st := range states {
		if st != "" {
			v.Reached = append(v.Reached, sh.people.Person(u))
		}
	}
	slices.SortFunc(v.Reached, func(a, b chat.Person) int { return cmp.Or(cmp.Compare(a.Name, b.Name), a.ID.Compare(b.ID)) })
	v.Fetched = slices.DeleteFunc(slices.Clone(v.Reached), func(p chat.Person) bool { return !fetched[p.ID] })
	return v
}

// Show notifies the user's clients of r, if it is its item's winning version.
func (sh *Shelf) Show(kind chat.UpdateKind, r *history.Record) {
	if r.Gone || sh.hist.Closed() || sh.rows.Hidden(r.To()) || sh.rows.Withheld(r) != "" {
		return
	}
	rows, err := sh.current(sh.hist.ItemPrefix(r.Item.Space, r.Item.Key))
	if err != nil {
		return // clients catch up when they reload
	}
	change := chat.ItemChange{Item: sh.View(r)}
	for _, o := range rows {
		switch here := bytes.Equal(o.Item.Place, r.Item.Place); {
		case here && o.Msg != r.Msg:
			return
		case !here && !sh.expired(o) && !sh.rows.Hidden(o.To()):
			change.Beside = append(change.Beside, sh.View(o))
		}
	}
	sh.hist.Writer.Announce(func() { sh.Cfg.Notify(sh.User, chat.Update{Kind: kind, Item: &change}) })
}

// ShowEnded notifies the user's clients that a row has expired. r is the row before its content was erased.
func (sh *Shelf) ShowEnded(r history.Record) {
	item := *r.Item
	item.Body = nil
	r.Item = &item
	sh.Show(chat.UpdateItem, &r)
}

// Take adds a received version to t. The versions that it replaces are erased only once it is
// durable, so that a crash cannot lose both.
func (sh *Shelf) Take(t *history.Tx, r *history.Record) {
	r.Item.Place = sh.hist.ItemPlace(r.To(), sh.author(r), r.Item.Item)
	sh.inheritSince(r.Item, t.Rows)
	sh.awaitRenewal(r)
	if r.Saved() {
		sh.noteSavedVersion(r)
	}
	if r.File != nil {
		sh.inheritVerifiedFile(r)
	}
	sh.hist.Put(t, r)
	t.Add(sh.hist.NameOps(r)...)
	t.Finally(func(ctx context.Context) { sh.Settle(ctx, r) })
}

// Settle erases the losing versions of r's item, and notifies clients if r remains. If the
// newest version is withheld it is kept too, in case a later policy allows it.
func (sh *Shelf) Settle(ctx context.Context, r *history.Record) {
	if at, ok := (Ref{r.To(), r.Item.Space, r.Item.Key}).Attachment(); ok {
		sh.noteWritten(at)
	}
	var all, lost []*history.Record
	for o, err := range sh.hist.Items(r.Item.Place) {
		if err == nil { // an unreadable version is compared by a later call that can read it
			all = append(all, o)
		}
	}
	slices.SortFunc(all, compare)
	haveWinner := false
	for i, o := range slices.Backward(all) {
		withheld := sh.rows.Withheld(o) != ""
		if haveWinner || withheld && i < len(all)-1 {
			lost = append(lost, o)
			sh.addUsage(o, -1)
		}
		haveWinner = haveWinner || !withheld
	}
	if len(lost) > 0 {
		if err := sh.rows.Drop(ctx, lost); err != nil && !history.Quiet(err) {
			sh.Cfg.Log.Warn("chat: earlier versions of an item stay until they end", "err", err)
		}
	}
	if !slices.ContainsFunc(lost, func(o *history.Record) bool { return o.Msg == r.Msg }) {
		sh.Show(chat.UpdateItem, r)
	}
	if r.Item.Space == closingSpace {
		sh.showClosed(r)
	}
}

// A Plan describes the version of an item that is about to be sent.
type Plan struct {
	Same  *history.Record // an existing row with the same content; if set, nothing needs sending
	TTL   time.Duration
	only  []identity.UserID // the recipients, if not all
	after uint64            // the version number to exceed
	item  history.ItemRecord
}

// Plan compares a draft with the item's current versions, checks the quota, and returns the
// version to send.
func (sh *Shelf) Plan(d chat.ItemDraft) (p Plan, err error) {
	p.item.Space = d.Space
	p.item.Key = d.Key
	p.item.Body = d.Body
	p.item.Personal = d.Personal
	p.item.Place, p.TTL = sh.hist.ItemPlace(d.To, sh.User, p.item.Item), cmp.Or(d.TTL, sh.Cfg.MaxTTL)
	rows, err := sh.current(sh.hist.ItemPrefix(d.Space, d.Key))
	more := usage{min(len(d.Body), 1), len(d.Body)}
	for _, r := range rows {
		here := bytes.Equal(r.Item.Place, p.item.Place)
		if here || !d.Personal {
			p.after = max(p.after, r.Version())
		}
		if !here || sh.expired(r) {
			continue
		}
		left := r.Left(sh.Elapsed())
		isRepeat := r.Out && bytes.Equal(r.Item.Body, d.Body) && d.Space != closingSpace // the time of a closing matters
		if isRepeat && r.Prec >= d.Precedence && 2*left > min(p.TTL, sh.Cfg.MaxTTL) {
			p.Same = r
		}
		p.TTL = max(p.TTL, left)
		if r.Out {
			more = more.plus(r, -1)
		}
	}
	if err == nil && d.IfVersion != 0 && d.IfVersion != p.after {
		err = &chat.Plain{Text: "the item has changed meanwhile", Is: chat.ErrState}
	}
	if err == nil {
		err = sh.mayAdd(d, more)
	}
	return p, err
}

// Fill turns the new outgoing row r into the version that p describes.
func (sh *Shelf) Fill(r *history.Record, p Plan) {
	if sent := uint64(r.SentMS); p.after >= sent {
		p.item.Lead = p.after + 1 - sent
	}
	r.Type, r.Item = chat.TypeItem, &p.item
	sh.inheritSince(r.Item, nil)
	if p.item.Personal {
		p.item.Span = 1 + r.Version() - firstVersion(r)
	}
	if content.IsSavedSpace(p.item.Space) {
		r.Type, r.Talk.For = chat.TypeSaved, p.only
		sh.noteSavedVersion(r)
	}
	sh.addUsage(r, 1)
	if _, known := sh.membersServed[r.To()]; sh.membersServed != nil && r.Kind == chat.KindRoom && (!known || len(sh.people.Others(r.To())) != len(sh.membersServed[r.To()])) {
		sh.membersServed[r.To()] = nil
	}
}
