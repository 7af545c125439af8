package tak

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"outrider/atak"
	"outrider/atak/geo"
	"outrider/mesh/identity"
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
	if f.QuickPic {
		return u.sendQuickPic(ctx, fileDraft(id, f, once), !atak.IsRemote(to), r)
	}
	m, err := u.session.SendFile(ctx, fileDraft(id, f, once), r)
	return atak.MessageID(m.ID.String()), u.failed(err)
}

func fileDraft(to identity.Conversation, f atak.File, once string) chat.FileDraft {
	if len(f.MediaType) > chat.MaxMediaType {
		f.MediaType = ""
	}
	return chat.FileDraft{To: to, Name: f.Name, MediaType: f.MediaType, ContentID: f.ContentID, Once: once}
}

// Attach stores a file as the saved file of an entry of a mission or of the server's list.
func (u *account) Attach(ctx context.Context, item atak.ItemDraft, f atak.File, source atak.MessageID, r io.Reader) error {
	in, err := u.address(item.To)
	if err != nil {
		return err
	}
	row, _ := chat.ParseMessageID(string(source)) // zero without a source
	return u.failed(u.session.Attach(ctx, fileDraft(in, f, ""), item.Space, item.Key, row, r))
}

// NoteDownload tells a file's sender whether a device has downloaded it.
func (u *account) NoteDownload(ctx context.Context, id atak.MessageID, failed bool) error {
	m, err := chat.ParseMessageID(string(id))
	if err != nil {
		return atak.ErrNotFound
	}
	err = u.session.NoteDownload(ctx, m, failed)
	if err == nil && !failed {
		err = u.session.Fetched(ctx, []chat.MessageID{m}) // sends nothing where a read receipt says the same
	}
	return u.failed(err)
}

// fileOf converts the file of a message to the bridge's type.
func fileOf(m chat.Message) atak.File {
	f := atak.File{Name: deviceName(m.File), MediaType: m.File.MediaType, Size: int64(m.File.Size), Complete: m.File.Complete, Filed: m.File.Filed, Fetched: m.Fetched}
	f.Reduced, f.NotReduced = m.File.Reduced, m.File.NotReduced
	if !m.File.FullPicture.IsZero() {
		f.FullPicture = atak.MessageID(m.File.FullPicture.String())
	}
	if m.Reason.Code == "file_not_fetched" {
		f.NotFetchedBy = m.Reason.Name
	}
	return f
}

// attachments lists the saved files of a conversation's entries as if they were messages.
func (u *account) attachments(in atak.ConversationID) (out []atak.Message, err error) {
	conv, err := identity.ParseConversation(string(in))
	if err != nil {
		return nil, nil // no such conversation, so no files
	}
	files, err := u.session.Attachments(conv)
	for id, file := range files {
		f := fileOf(chat.Message{File: &file})
		f.Attachment = true
		out = append(out, atak.Message{ID: atak.MessageID(id.String()), Kind: atak.Package, File: f})
	}
	return out, u.failed(err)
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

// Files lists a conversation's attachments, and its messages that have a file. It scans the whole
// conversation, because a file that members have saved may be in the oldest message.
func (u *account) Files(ctx context.Context, in atak.ConversationID) (out []atak.Message, err error) {
	out, err = u.attachments(in)
	if err != nil {
		return nil, err
	}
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
