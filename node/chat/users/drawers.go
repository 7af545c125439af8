package users

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

func (tk talker) Drawers() chat.Drawers { return drawers(tk) }

// drawers is a session as chat.Drawers.
type drawers struct{ s *Session }

func (d drawers) locked(do func() error) error {
	if err := d.s.enter(); err != nil {
		return err
	}
	defer d.s.mu.Unlock()
	return do()
}

func (d drawers) List(_ context.Context, in identity.Conversation) (v chat.Drawer, err error) {
	err = d.locked(func() (err error) { v, err = d.s.parts.Drawers.List(in); return err })
	return v, err
}

func (d drawers) Search(_ context.Context, words string) (found []chat.Entry, err error) {
	err = d.locked(func() (err error) { found, err = d.s.parts.Drawers.Search(words); return err })
	return found, err
}

func (d drawers) Save(ctx context.Context, id chat.MessageID, folder, name string) (e chat.Entry, err error) {
	err = d.locked(func() error {
		of, err := d.s.parts.Lifetimes.Shown(id)
		if err != nil {
			return history.NotFound(err)
		}
		if err := talker(d).alive(of); err != nil {
			return err
		}
		if g := d.s.parts.Rules.Withheld(of); g != "" {
			return &chat.PolicyError{Group: g, Type: of.Type}
		}
		if of.Burn > 0 {
			return notNow("that message burns after reading, and is not saved")
		}
		e, err = d.s.parts.Drawers.Save(ctx, of, folder, name)
		return err
	})
	return e, err
}

func (d drawers) Put(ctx context.Context, f chat.FileDraft, folder string, r io.Reader) (e chat.Entry, err error) {
	if f.Name == "" || len(f.Name) > chat.MaxFileName || !utf8.ValidString(f.Name) {
		return e, &chat.Plain{Text: fmt.Sprintf("a file has a name of 1 to %d bytes of UTF-8", chat.MaxFileName), Is: chat.ErrInvalid}
	}
	if err := d.locked(func() error { return d.s.parts.Drawers.MayAdd(f.To, folder) }); err != nil {
		return e, err
	}
	body, root, err := d.s.parts.Files.WriteFile(ctx, f, r)
	if err != nil {
		return e, err
	}
	err = d.locked(func() (err error) {
		e, err = d.s.parts.Drawers.Put(ctx, f, folder, &history.FileRecord{Body: body, Root: root})
		return err
	})
	if !d.s.svc.pins.Pinned(root) { // refused, or a repetition
		err = errors.Join(err, d.s.Cfg.Blobs.Drop(context.WithoutCancel(ctx), root))
	}
	return e, err
}

func (d drawers) Open(ctx context.Context, in identity.Conversation, id string) (e chat.Entry, r io.ReadCloser, err error) {
	err = d.locked(func() (err error) {
		var row chat.MessageID
		if e, row, err = d.s.parts.Drawers.Entry(in, id); err == nil && e.File == nil {
			r = io.NopCloser(strings.NewReader(e.Text))
		} else if err == nil {
			_, r, err = d.s.parts.Files.OpenFile(ctx, row)
		}
		return err
	})
	return e, r, err
}

func (d drawers) Move(ctx context.Context, in identity.Conversation, id, folder, name string) (e chat.Entry, err error) {
	err = d.locked(func() (err error) { e, err = d.s.parts.Drawers.Move(ctx, in, id, folder, name); return err })
	return e, err
}

func (d drawers) Remove(ctx context.Context, in identity.Conversation, id string) error {
	return d.locked(func() error { return d.s.parts.Drawers.Remove(ctx, in, id) })
}

func (d drawers) MoveFolder(ctx context.Context, in identity.Conversation, from, to string) error {
	return d.locked(func() error { return d.s.parts.Drawers.MoveFolder(ctx, in, from, to) })
}

func (d drawers) Keep(ctx context.Context, in identity.Conversation, days int) error {
	return d.locked(func() error { return d.s.parts.Drawers.Keep(ctx, in, days) })
}
