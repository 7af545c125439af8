package delivery

import (
	"errors"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

// visibility tells what is left of a row at this moment. It only reads.
type visibility struct {
	history.Owner
	hist  *history.History
	marks *talk.Marks
	rules *Rules
}

// An ending is what becomes of a row whose time is over. The sweep does it
// once a minute and shreds the keys; whoever reads before sees no more than
// after it.
type ending uint8

const (
	EndsLater       ending = iota
	endsBurned             // its content, as it was read long enough ago; a note stays
	endsUndelivered        // its content; a note stays, so that its sender learns of it
	endsUnread             // its content; a note stays at both ends: it was delivered, and nobody read it
	endsItem               // its content; a note stays, which older versions do not replace
	endsWhole              // all of it
)

func (vi *visibility) Ending(r *history.Record) ending {
	now := vi.Elapsed()
	switch {
	case r.Out && r.Gone && r.State == chat.StateExpired && r.AllRead():
		return endsWhole // a note that was wrong: it was read, and the word came late
	case now < r.Over(), r.Saved():
		return EndsLater
	case r.Remark() && r.Item != nil && !r.Gone:
		return endsItem
	case r.Remark(), r.Unlisted:
		return endsWhole
	case r.BurnEnds > 0 && now >= r.BurnEnds && now < r.Ends:
		return endsBurned
	case r.Out && !r.Synced && !r.Gone && !r.AllGot() && !r.Unreceipted():
		return endsUndelivered
	case r.Unread() && vi.rules.Withheld(r) == "" && !vi.rules.readUntold(r) && !isOwnQuietStep(r):
		return endsUnread
	}
	return endsWhole
}

// isOwnQuietStep reports whether r is a sent step that most recipients store as read, without a receipt.
func isOwnQuietStep(r *history.Record) bool {
	_, isStep := r.Step()
	return isStep && r.Out && !r.Urgent()
}

// Lapsed tells whether the time of a message was over before it was read. What
// is left of it may be a note.
func (vi *visibility) Lapsed(r *history.Record) bool {
	if r.Gone {
		return r.State == chat.StateExpired && (!r.Out || r.AllGot() && !r.AllRead())
	}
	return vi.Ending(r) == endsUnread
}

// Over tells whether not even a note is left of a message.
func (vi *visibility) Over(r *history.Record) bool { return vi.Ending(r) == endsWhole }

// Shown is get for a user's eyes: a row that is over or hidden is not there.
func (vi *visibility) Shown(id chat.MessageID) (*history.Record, error) {
	r, err := vi.hist.Get(id)
	if err == nil && (vi.Over(r) || r.Remark() && r.File == nil || !r.Out && vi.marks.Hides(r.To())) {
		return nil, chat.ErrNotFound
	}
	return r, err
}

// StateOf is the state of a message now.
func (vi *visibility) StateOf(r *history.Record) chat.State {
	switch {
	case r.State == chat.StateRecalled:
		return chat.StateRecalled
	case !r.Out && vi.Lapsed(r):
		return chat.StateExpired
	case !r.Out && r.Read:
		return chat.StateRead
	case !r.Out:
		return chat.StateDelivered
	}
	switch {
	case r.AwaitsConsent() && vi.Elapsed() < r.Ends:
		return chat.StateFailed
	case r.AllRead():
		return chat.StateRead
	case r.AllGot():
		return chat.StateDelivered
	case r.State == chat.StateExpired || vi.Elapsed() >= r.Ends:
		return chat.StateExpired
	case r.File != nil && r.File.Lost:
		return chat.StateFailed
	}
	return r.State
}

// Page reads rows that can be read, newest first.
func (vi *visibility) Page(conv chat.ConversationID, before uint64, n int) (out []*history.Record, err error) {
	for len(out) < n {
		rows, err := vi.Cfg.Store.Rows(vi.User, conv, before, n-len(out))
		if err != nil || len(rows) == 0 {
			return out, err
		}
		for _, row := range rows {
			before = row.Order
			r, err := vi.hist.Read(row)
			switch {
			case err == nil && vi.Ending(r) == endsWhole:
			case err == nil:
				out = append(out, r)
			case !errors.Is(err, chat.ErrNotFound) && !errors.Is(err, history.ErrUnreadable):
				return nil, err
			}
		}
	}
	return out, nil
}
