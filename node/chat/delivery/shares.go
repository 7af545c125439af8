package delivery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// RecLive, followed by a conversation's name, names the record that stores a live share of this
// user's position.
const RecLive = "live/"

// A liveRecord is a stored live-location share. It ends by wall clock or by elapsed time,
// whichever is first, so that setting the clock back does not extend it.
type liveRecord struct {
	UntilMS int64           `cbor:"1,keyasint"` // end by wall clock, in Unix milliseconds
	Ends    int64           `cbor:"2,keyasint"` // end in seconds of Clock.Elapsed
	EveryS  int64           `cbor:"3,keyasint"` // seconds between positions
	Source  chat.LiveSource `cbor:"4,keyasint,omitempty"`
	Place   []byte          `cbor:"5,keyasint,omitempty"` // the body of a location message
	ID      chat.MessageID  `cbor:"6,keyasint"`
	Last    []byte          `cbor:"7,keyasint,omitempty"` // the body of the position that was sent last
	Over    bool            `cbor:"8,keyasint,omitempty"` // the share has ended, and its readers have yet to be told
}

// shares manages a user's live-location shares, which send the user's position to a
// conversation at intervals.
type shares struct {
	history.Owner
	hist    *history.History
	recs    *history.Records
	people  *epochs.People
	arch    *epochs.Archive
	rooms   *rooms.Rooms
	rules   *Rules
	screens *screens
	outbox  *outbox

	started map[identity.Conversation]chat.MessageID // the shares that this session has started
}

// Start stores a new share, replacing any share to the same conversation.
func (sh *shares) Start(ctx context.Context, d chat.LiveDraft) (chat.LiveShare, error) {
	to := d.To
	span := d.Span
	every := d.Every
	place, err := placeOf(d, sh.Cfg.Clock.Now())
	if err != nil {
		return chat.LiveShare{}, err
	}
	if span < chat.MinLive || span > chat.MaxLive {
		return chat.LiveShare{}, fmt.Errorf("chat: a live share lasts %v to %v: %w", chat.MinLive, chat.MaxLive, chat.ErrInvalid)
	}
	if every < chat.MinLiveEvery || every > chat.MaxLiveEvery {
		return chat.LiveShare{}, fmt.Errorf("chat: a live share sends every %v to %v: %w", chat.MinLiveEvery, chat.MaxLiveEvery, chat.ErrInvalid)
	}
	if err := sh.outbox.maySayIn(to); err != nil {
		return chat.LiveShare{}, err
	}
	if err := sh.rules.MayShare(chat.TypeLocation); err != nil {
		return chat.LiveShare{}, err
	}
	shares, old := sh.LiveShares(), sh.LiveRecords()[to]
	if _, again := shares[to]; !again && len(shares) >= chat.MaxLiveShares {
		return chat.LiveShare{}, fmt.Errorf("chat: %d live shares are the most at a time, stop one first: %w", chat.MaxLiveShares, chat.ErrInvalid)
	}
	r := liveRecord{
		UntilMS: sh.Cfg.Clock.Now().Add(span).UnixMilli(), Ends: sh.Elapsed() + int64(span/time.Second), EveryS: int64(every / time.Second),
		Source: d.Source, Place: place, ID: history.NewID(),
	}
	if old != nil {
		r.Last = old.Last // readers see this position until the new share sends its first
	}
	t := sh.hist.Begin()
	sh.LiveOp(t, to, &r)
	if err := sh.hist.CommitRows(context.WithoutCancel(ctx), t); err != nil {
		return chat.LiveShare{}, err
	}
	if sh.started == nil {
		sh.started = map[identity.Conversation]chat.MessageID{}
	}
	sh.started[to] = r.ID
	return sh.liveView(to, r), nil
}

// placeOf checks a draft's source and encodes its place.
func placeOf(d chat.LiveDraft, now time.Time) ([]byte, error) {
	switch {
	case d.Source > chat.LiveEntered:
		return nil, fmt.Errorf("chat: a live share has no such source: %w", chat.ErrInvalid)
	case (d.Source == chat.LiveEntered) != (d.Place != nil):
		return nil, fmt.Errorf("chat: a live share of a typed position has a place, no other has: %w", chat.ErrInvalid)
	case d.Place == nil:
		return nil, nil
	}
	return chat.EncodeLocation(*d.Place, now)
}

// List returns the active shares, sorted by conversation.
func (sh *shares) List(ctx context.Context) ([]chat.LiveShare, error) {
	if err := sh.forgetEnded(ctx); err != nil {
		return nil, err
	}
	var out []chat.LiveShare
	for to, r := range sh.LiveShares() {
		out = append(out, sh.liveView(to, r))
	}
	slices.SortFunc(out, func(a, b chat.LiveShare) int { return a.In.Compare(b.In) })
	return out, nil
}

// Stop ends the share to the given conversation, or all shares if the conversation is zero. It
// returns how many shares it ended.
func (sh *shares) Stop(ctx context.Context, to identity.Conversation) (int, error) {
	t, n := sh.hist.Begin(), 0
	for id, r := range sh.LiveShares() {
		if to.IsZero() || id == to {
			sh.endOp(t, id, r)
			n++
		}
	}
	if n == 0 && !to.IsZero() {
		return 0, chat.ErrNotFound
	}
	ctx = context.WithoutCancel(ctx)
	if err := sh.hist.CommitRows(ctx, t); err != nil {
		return 0, err
	}
	sh.TellEnds(ctx)
	return n, nil
}

// endOp adds the end of a share to transaction t. It deletes the share, or sets its Over flag
// if its readers must be told. Either change can be committed even if the store is full.
func (sh *shares) endOp(t *history.Tx, to identity.Conversation, r liveRecord) {
	if sh.finalPosition(r.Last) == nil {
		sh.LiveOp(t, to, nil)
		return
	}
	sh.LiveOp(t, to, &liveRecord{EveryS: r.EveryS, Last: r.Last, Over: true})
}

// finalPosition returns a copy of the last position sent, changed to expire now. It returns nil
// if readers already know that the position has expired.
func (sh *shares) finalPosition(last []byte) []byte {
	w, err := content.ParseLocation(last)
	if err != nil {
		return nil
	}
	age := max(1, int64(sh.Cfg.Clock.Now().Sub(w.When())/time.Second))
	if w.Valid > 0 && int64(w.Valid) <= age {
		return nil
	}
	w.Valid = uint32(min(age, math.MaxUint32))
	b, err := w.Encode()
	if err != nil {
		return nil
	}
	return b
}

// TellEnds notifies the readers of shares that ended early. A notification that fails is
// retried, also after a restart.
func (sh *shares) TellEnds(ctx context.Context) {
	for to, r := range sh.LiveRecords() {
		if sh.hist.Closed() || ctx.Err() != nil {
			return
		}
		if r == nil || !r.Over {
			continue
		}
		if err := sh.tellEnd(ctx, to, *r); err != nil && !history.Quiet(err) {
			sh.Cfg.Log.Warn("chat: the end of a live share is delayed", "err", err)
		}
	}
	if !sh.hist.Closed() {
		sh.dropLiveKey()
	}
}

// tellEnd sends the message that ends one share. It deletes the share after that message and
// its key are durable.
func (sh *shares) tellEnd(ctx context.Context, to identity.Conversation, l liveRecord) error {
	body, err := sh.endToTell(to, l)
	if err != nil {
		return err
	}
	var r *history.Record
	if body != nil {
		r = sh.outbox.newOutgoing(Address{To: to, Ttl: min(chat.MaxLive, sh.Cfg.MaxTTL)})
		t := sh.hist.Begin()
		sh.outbox.PlaceLive(ctx, t, r, body)
		if err := sh.outbox.putOutgoing(ctx, t, r, 0); err != nil {
			return err
		}
	}
	t := sh.hist.Begin()
	sh.LiveOp(t, to, nil)
	if err := sh.hist.CommitRows(ctx, t); err != nil || r == nil {
		return err
	}
	if err := sh.outbox.advance(ctx, r); err != nil {
		return err // the message stays queued
	}
	sh.screens.show(chat.UpdateMessage, r)
	return nil
}

// endToTell returns the message body that tells readers that a share has ended. It returns nil
// if none is needed or allowed, for example because the last position was recalled or replaced.
func (sh *shares) endToTell(to identity.Conversation, l liveRecord) ([]byte, error) {
	conv := sh.hist.ConvOf(to)
	newest, err := sh.hist.FindOrNil(history.NameLive, liveKey(&history.Record{From: sh.Device}, conv)...)
	if err != nil {
		return nil, err
	}
	if newest != nil && !bytes.Equal(newest.Loc, l.Last) || sh.arch.Archives() || sh.outbox.maySayIn(to) != nil {
		return nil, nil
	}
	return sh.finalPosition(l.Last), nil
}

// LiveOp adds the write of a share to transaction t. If r is nil, it deletes the share.
func (sh *shares) LiveOp(t *history.Tx, to identity.Conversation, r *liveRecord) {
	name := RecLive + history.RecordName(to)
	var value []byte
	if r != nil {
		b, err := sh.sealShare(name, *r)
		if err != nil {
			t.Err = errors.Join(t.Err, err)
			return
		}
		value = b
	}
	sh.recs.Put(t, name, value)
}

// LiveShares returns the shares that have not ended.
func (sh *shares) LiveShares() map[identity.Conversation]liveRecord {
	out := make(map[identity.Conversation]liveRecord)
	for to, r := range sh.LiveRecords() {
		if r != nil && !r.Over && !sh.liveEnded(*r) {
			out[to] = *r
		}
	}
	return out
}

// LiveRecords returns all stored shares. An unreadable share is nil.
func (sh *shares) LiveRecords() map[identity.Conversation]*liveRecord {
	out := make(map[identity.Conversation]*liveRecord)
	for name, value := range sh.recs.Records(RecLive) {
		to, err := history.ParseRecordName(name[len(RecLive):])
		if err != nil {
			continue
		}
		r := sh.OpenShare(name, value)
		if r != nil && !r.Over && r.ID == sh.started[to] {
			sh.followClock(r)
		}
		out[to] = r
	}
	return out
}

// followClock moves a share's end date with a clock that was set. It is only for shares of this
// session: for an earlier one, a step may stand for time that the node was off.
func (sh *shares) followClock(r *liveRecord) {
	const roundingMS = 2000
	until := sh.NowMS() + (r.Ends-sh.Elapsed())*1000
	if max(until-r.UntilMS, r.UntilMS-until) > roundingMS {
		r.UntilMS = until
	}
}

func (sh *shares) liveEnded(r liveRecord) bool {
	return sh.NowMS() >= r.UntilMS || sh.Elapsed() >= r.Ends
}

// forgetEnded ends the shares whose time is over. Their readers usually know of the end
// already. They need to be told only if a clock was set back, or if the share replaced a longer
// one.
func (sh *shares) forgetEnded(ctx context.Context) error {
	t := sh.hist.Begin()
	for to, r := range sh.LiveRecords() {
		switch {
		case r == nil:
			sh.LiveOp(t, to, nil)
		case !r.Over && sh.liveEnded(*r):
			sh.endOp(t, to, *r)
		}
	}
	return sh.hist.CommitRows(context.WithoutCancel(ctx), t)
}

func (sh *shares) liveView(to identity.Conversation, r liveRecord) chat.LiveShare {
	l := chat.LiveShare{ID: r.ID, In: to, To: sh.people.Partner(to), Until: time.UnixMilli(r.UntilMS), Every: time.Duration(r.EveryS) * time.Second, Source: r.Source}
	if r.Source == chat.LiveEntered {
		l.Place = chat.LocationView(r.Place)
	}
	return l
}
