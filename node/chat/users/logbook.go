package users

import (
	"context"
	"slices"

	"outrider/mesh/envelope"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

// Logbook returns an archive user's records other than messages: read receipts, and gaps in the
// archive.
func Logbook(s *Session) chat.Logbook { return s.logbook }

// logbook implements chat.Logbook.
type logbook struct {
	base
	arch    *epochs.Archive
	remarks *talk.Remarks
	oldKeys *delivery.OldKeys
}

func (l *logbook) Reads(context.Context) ([]chat.ArchiveEntry, error) {
	if err := l.lock(); err != nil {
		return nil, err
	}
	defer l.mu.Unlock()
	return l.remarks.Reads()
}

func (l *logbook) Done(ctx context.Context, ids []chat.MessageID) (err error) {
	if err := l.lock(); err != nil {
		return err
	}
	defer l.mu.Finish(&err)
	return l.remarks.ReadsDone(context.WithoutCancel(ctx), ids)
}

func (l *logbook) Gaps() ([]chat.ArchiveGap, []envelope.EpochID, error) {
	if err := l.lock(); err != nil {
		return nil, nil, err
	}
	defer l.mu.Unlock()
	gaps, epochs := l.remarks.Gaps()
	return append(gaps, l.oldKeys.Unopened()...), epochs, nil
}

// Reader reports whether the user is an archive user now, and whether the user ever was one.
func (l *logbook) Reader(context.Context) (now, ever bool, err error) {
	if err := l.lock(); err != nil {
		return false, false, err
	}
	defer l.mu.Unlock()
	now = l.arch.Archives()
	return now, now || slices.Contains(l.arch.State.Past, l.User), nil
}
