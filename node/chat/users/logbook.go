package users

import (
	"context"
	"slices"

	"outrider/mesh/envelope"
	"outrider/node/chat/internal/chat"
)

// Logbook returns what a reader's session knows beside the messages.
func Logbook(s *Session) chat.Logbook { return logbook{s} }

type logbook struct{ s *Session }

func (l logbook) Reads(context.Context) ([]chat.ArchiveEntry, error) {
	if err := l.s.enter(); err != nil {
		return nil, err
	}
	defer l.s.mu.Unlock()
	return l.s.parts.Remarks.Reads()
}

func (l logbook) Done(ctx context.Context, ids []chat.MessageID) error {
	if err := l.s.enter(); err != nil {
		return err
	}
	defer l.s.mu.Unlock()
	return l.s.parts.Remarks.ReadsDone(context.WithoutCancel(ctx), ids)
}

func (l logbook) Gaps() ([]chat.ArchiveGap, []envelope.EpochID, error) {
	if err := l.s.enter(); err != nil {
		return nil, nil, err
	}
	defer l.s.mu.Unlock()
	gaps, epochs := l.s.parts.Remarks.Gaps()
	return append(gaps, l.s.parts.OldKeys.Unopened()...), epochs, nil
}

func (l logbook) Reader(context.Context) (now, ever bool, err error) {
	if err := l.s.enter(); err != nil {
		return false, false, err
	}
	defer l.s.mu.Unlock()
	now = l.s.parts.Arch.Archives()
	return now, now || slices.Contains(l.s.parts.Arch.State.Past, l.s.User), nil
}
