package talk

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// TellOwed sends the marks (private flags such as mute or star) that the user's other devices
// and the archive do not have yet. It also forgets the marks of expired messages. The session
// calls TellOwed every minute, so a failed send is retried.
func (mk *Marks) TellOwed(ctx context.Context) {
	var waiting error // why no further mark can be sent now
	for name := range mk.recs.Records(recMark) {
		switch rec, _ := mk.read(name); {
		case mk.hist.Closed():
			return
		case rec.Until > 0 && rec.Until < mk.Elapsed():
			if err := mk.recs.PutRecord(name, nil); err != nil {
				mk.Cfg.Log.Debug("chat: expired marks stay", "err", err)
				return
			}
		case rec.Owed && waiting == nil:
			waiting = mk.tell(ctx, name, rec)
		}
	}
	if waiting != nil {
		mk.Cfg.Log.Debug("chat: marks wait", "err", waiting)
	}
}

func (mk *Marks) tell(ctx context.Context, name string, rec markRecord) error {
	to, err := mk.recipients()
	if err != nil {
		return err
	}
	// A mark is sent once, so it waits until all devices of its recipients' users have announced that they
	// support marks. If only the archive can be written to, the mark goes at once, and the user's new device misses it.
	unready := func(r envelope.Recipient) bool { return !mk.Cfg.Roster.Understands(r.User, uint64(content.TypeMark)) }
	awaitsFirstRecipient := len(to) == 0 && len(mk.Cfg.Roster.Devices(mk.User)) > 1
	if awaitsFirstRecipient || slices.ContainsFunc(to, unready) {
		return epochs.ErrNoKeys
	}
	if len(to) > 0 {
		e, err := mk.ownEpoch(ctx, to)
		if err != nil {
			return err
		}
		if _, err := mk.epochs.SendControl(ctx, e, content.TypeMark, rec.Body, bundle.Routine, mk.Cfg.MaxTTL); err != nil {
			return err
		}
	}
	rec.Owed = false
	return mk.save(name, rec)
}

// recipients returns the user's other devices and the archive users' devices. A device without
// prekeys is left out. It returns ErrNoKeys until all others support marks.
func (mk *Marks) recipients() (to []envelope.Recipient, err error) {
	for _, d := range mk.Cfg.Roster.Devices(mk.User) {
		if p := mk.epochs.PrekeyOf(d); p != nil && d.ID != mk.Device {
			to = append(to, envelope.Recipient{User: d.User, Device: d.ID, DeviceKey: d.Key, Prekey: p})
		}
	}
	to, ok := mk.epochs.ReaderRecipients(to)
	skipsMarks := func(r envelope.Recipient) bool {
		return !chat.DeviceUnderstands(mk.Cfg.Roster, r.User, r.Device, uint64(content.TypeMark))
	}
	if !ok || slices.ContainsFunc(to, skipsMarks) {
		return nil, epochs.ErrNoKeys
	}
	return to, mk.board.MayWrite()
}

// OwnEpoch returns the epoch (the period of one encryption key) for messages to the user's
// other devices. It returns epochs.ErrNoKeys if the user has no other device.
func (mk *Marks) OwnEpoch(ctx context.Context) (envelope.EpochID, error) {
	to, err := mk.recipients()
	if err == nil && !slices.ContainsFunc(to, func(r envelope.Recipient) bool { return r.User == mk.User }) {
		err = epochs.ErrNoKeys
	}
	if err != nil {
		return envelope.EpochID{}, err
	}
	return mk.ownEpoch(ctx, to)
}

// NotesEpoch returns the epoch for notes to oneself. It returns epochs.ErrNoKeys unless two
// conditions hold: another device of the user or the archive can be written to, and all of the
// user's devices support notes.
func (mk *Marks) NotesEpoch(ctx context.Context) (envelope.EpochID, error) {
	to, err := mk.recipients()
	if err == nil && (len(to) == 0 || !mk.Cfg.Roster.Understands(mk.User, uint64(content.KindNotes))) {
		err = epochs.ErrNoKeys
	}
	if err != nil {
		return envelope.EpochID{}, err
	}
	return mk.ownEpoch(ctx, to)
}

// ownEpochLife is how long an epoch among the user's own devices is used. The epoch's key
// travels in bundles that are sent once, and nothing checks that they arrive. After those
// bundles expire, a device that missed them cannot decrypt the epoch's marks. The epoch is
// replaced daily, so that a mark expires at most a day later than the bundles with its key.
const ownEpochLife = 24 * time.Hour

// ownEpoch returns an epoch of the user's conversation with themselves, shared with the given
// recipients. It starts a new epoch if there is none or the current one is too old.
func (mk *Marks) ownEpoch(ctx context.Context, to []envelope.Recipient) (envelope.EpochID, error) {
	members := []envelope.Member{{User: mk.User, Device: mk.Device}}
	for _, r := range to {
		members = append(members, envelope.Member{User: r.User, Device: r.Device, Flags: r.Flags})
	}
	if id, ok := mk.epochs.Ring.EpochFor(mk.epochs.SealedAs(identity.With(mk.User)), members); ok {
		if info, _ := mk.epochs.Ring.Info(id); info.Age < ownEpochLife {
			return id, nil
		}
	}
	id, wraps, err := mk.epochs.Ring.StartEpoch(to, envelope.EpochOptions{Header: func(tag identity.Tag, purge envelope.PurgeKey) ([]byte, error) {
		h, err := mk.epochs.Header(tag, bundle.Priority, mk.Cfg.MaxTTL, bundle.PurgeKey(purge), bundle.KindEpoch, 0)
		return h.Raw(), err
	}})
	if err != nil {
		return id, err
	}
	t := mk.hist.Begin()
	mk.epochs.NoteTags(t, id)
	if err := mk.hist.Commit(ctx, t); err != nil {
		return id, err
	}
	if err := mk.epochs.Watch(ctx); err != nil {
		return id, err
	}
	return id, submit(ctx, mk.hist, wraps)
}

// submit hands the mesh agent one bundle for each wrap, which is an encrypted copy of a new
// epoch's key.
func submit(ctx context.Context, h *history.History, wraps []envelope.Wrap) error {
	for _, w := range wraps {
		head, err := bundle.ParseHeader(w.Header)
		if err != nil {
			return err
		}
		if err := h.Writer.Submit(ctx, bundle.Bundle{Hop: bundle.Hop{Count: h.FirstHops(head.Tag)}, Header: head, Payload: w.Payload}, nil); err != nil {
			return err
		}
	}
	return nil
}
