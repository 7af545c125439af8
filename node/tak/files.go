package tak

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"outrider/atak"
	"outrider/atak/geo"
	"outrider/node/chat"
)

var (
	_ atak.Filer   = (*account)(nil)
	_ atak.Tracker = (*account)(nil)
)

// SendTyped implements atak.Filer. It sends a file with its own media type. The parameter
// "once" is an idempotency key.
func (u *account) SendTyped(ctx context.Context, to atak.ConversationID, f atak.File, once string, r io.Reader) (atak.MessageID, error) {
	id, err := u.route(ctx, to, &f.Name)
	if err != nil {
		return "", err
	}
	if len(f.MediaType) > chat.MaxMediaType {
		f.MediaType = ""
	}
	m, err := u.session.SendFile(ctx, chat.FileDraft{To: id, Name: f.Name, MediaType: f.MediaType, Once: once}, r)
	return atak.MessageID(m.ID.String()), u.failed(err)
}

// MessageKey returns the key with which the bridge encrypts its copy of a message's file. When
// the message is gone, so is the key, and the error is atak.ErrNotFound.
func (u *account) MessageKey(id string) (key [32]byte, err error) {
	m, err := chat.ParseMessageID(id)
	if err != nil {
		return key, atak.ErrNotFound
	}
	key, err = u.session.CopyKey(m)
	if errors.Is(err, chat.ErrGone) || errors.Is(err, chat.ErrNotFound) {
		return key, atak.ErrNotFound
	}
	return key, u.failed(err)
}

// Files lists a conversation's messages that have a file. It scans the whole conversation,
// because a file that members have saved may be in the oldest message.
func (u *account) Files(ctx context.Context, in atak.ConversationID) (out []atak.Message, err error) {
	convs, err := u.session.Conversations(ctx)
	for _, c := range convs {
		for before, more := (chat.MessageID{}), c.To.String() == string(in); more; {
			page, err := u.session.Messages(ctx, c.ID, before, chat.MaxPage)
			if err != nil {
				return nil, u.failed(err)
			}
			for _, m := range page {
				if m.File != nil {
					out = append(out, messageOf(m))
				}
			}
			more = len(page) == chat.MaxPage
			if more {
				before = page[0].ID
			}
		}
	}
	return out, u.failed(err)
}

func (u *account) Tracks(ctx context.Context, since, until time.Time) ([]atak.Track, error) {
	list, err := u.session.Talk().(chat.Tracker).Tracks(ctx, since, until)
	list = slices.DeleteFunc(list, u.bridge.hidesTrack)
	out := make([]atak.Track, len(list))
	for i, t := range list {
		out[i].Who = personOf(t.Who)
		for _, p := range t.Points {
			out[i].Points = append(out[i].Points, geo.Point(p))
		}
	}
	return out, u.failed(err)
}
