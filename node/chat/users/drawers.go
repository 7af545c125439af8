package users

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/drawer"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// savedFiles implements chat.Drawers: the files and texts that a conversation keeps after their
// messages expire.
type savedFiles struct {
	base
	drawers   *drawer.Drawers
	rules     *delivery.Rules
	files     *delivery.Files
	lifetimes *delivery.Lifetimes
	pins      *delivery.Pins
	messages  *messages
}

func (sf *savedFiles) List(_ context.Context, in identity.Conversation) (v chat.Drawer, err error) {
	err = sf.locked(func() (err error) { v, err = sf.drawers.List(in); return err })
	return v, err
}

func (sf *savedFiles) Search(_ context.Context, words string) (found []chat.Entry, err error) {
	err = sf.locked(func() (err error) { found, err = sf.drawers.Search(words); return err })
	return found, err
}

func (sf *savedFiles) Save(ctx context.Context, id chat.MessageID, folder, name string) (e chat.Entry, err error) {
	err = sf.locked(func() error {
		of, err := sf.lifetimes.Shown(id)
		if err != nil {
			return history.NotFound(err)
		}
		if err := sf.messages.alive(of); err != nil {
			return err
		}
		if g := sf.rules.Withheld(of); g != "" {
			return &chat.PolicyError{Group: g, Type: of.Type}
		}
		if of.Burn > 0 {
			return notNow("that message burns after reading, and is not saved")
		}
		e, err = sf.drawers.Save(ctx, of, folder, name)
		return err
	})
	return e, err
}

func (sf *savedFiles) Put(ctx context.Context, f chat.FileDraft, folder string, r io.Reader) (e chat.Entry, err error) {
	if f.Name == "" || len(f.Name) > chat.MaxFileName || !utf8.ValidString(f.Name) {
		return e, &chat.Plain{Text: fmt.Sprintf("a file has a name of 1 to %d bytes of UTF-8", chat.MaxFileName), Is: chat.ErrInvalid}
	}
	if err := sf.locked(func() error { return sf.drawers.MayAdd(f.To, folder) }); err != nil {
		return e, err
	}
	f.Suite = sf.files.SuiteFor(f.To)
	body, root, err := sf.files.WriteFile(ctx, f, r)
	if err != nil {
		return e, err
	}
	err = sf.locked(func() (err error) {
		e, err = sf.drawers.Put(ctx, f, folder, &history.FileRecord{Body: body, Root: root})
		return err
	})
	if !sf.pins.Pinned(root) { // the file was refused, or the request was a repeat
		err = errors.Join(err, sf.Cfg.Blobs.Drop(context.WithoutCancel(ctx), root))
	}
	return e, err
}

func (sf *savedFiles) Open(ctx context.Context, in identity.Conversation, id string) (e chat.Entry, r io.ReadCloser, err error) {
	err = sf.locked(func() (err error) {
		var row chat.MessageID
		if e, row, err = sf.drawers.Entry(in, id); err == nil && e.File == nil {
			r = io.NopCloser(strings.NewReader(e.Text))
		} else if err == nil {
			_, r, err = sf.files.OpenFile(ctx, row)
		}
		return err
	})
	return e, r, err
}

func (sf *savedFiles) Move(ctx context.Context, in identity.Conversation, id, folder, name string) (e chat.Entry, err error) {
	err = sf.locked(func() (err error) { e, err = sf.drawers.Move(ctx, in, id, folder, name); return err })
	return e, err
}

func (sf *savedFiles) Remove(ctx context.Context, in identity.Conversation, id string) error {
	return sf.locked(func() error { return sf.drawers.Remove(ctx, in, id) })
}

func (sf *savedFiles) MoveFolder(ctx context.Context, in identity.Conversation, from, to string) error {
	return sf.locked(func() error { return sf.drawers.MoveFolder(ctx, in, from, to) })
}

func (sf *savedFiles) Keep(ctx context.Context, in identity.Conversation, days int) error {
	return sf.locked(func() error { return sf.drawers.Keep(ctx, in, days) })
}
