package changes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Admit refuses changes and ChaCha20 beside an archive, which could not tell what its readers saw.
func (c *Changes) Admit(r *history.Record, epoch envelope.EpochID) error {
	if r.File.IsChanges() && (r.Type != chat.TypeFile || c.epochs.ArchiveFlags(epoch) != 0) {
		return fmt.Errorf("chat: changes where only a whole file may be: %w", envelope.ErrMalformed)
	}
	if inChaCha(r.File) && c.epochs.ArchiveFlags(epoch) != 0 {
		return fmt.Errorf("chat: an archived file that is not in AES: %w", envelope.ErrMalformed)
	}
	return nil
}

// Build makes the whole of changes that came, once they are complete. If it cannot, it
// asks for the whole.
func (c *Changes) Build(r *history.Record) {
	f, err := content.ParseFile(r.File.Body)
	if err != nil || c.building[r.Msg] || r.File.Lacks {
		return
	}
	base, before := c.earlier(r, f.Changes.Base)
	if have, total, err := c.Cfg.Blobs.Progress(r.File.Root); base != nil && (err != nil || have < total) {
		return
	}
	id := r.Msg
	c.building[id] = c.around.Run(func(ctx context.Context) {
		whole, err := content.File{}, errDelta
		if base != nil {
			whole, err = c.build(ctx, f, before)
		}
		kept := false
		c.Locked(func() { kept = c.built(ctx, id, whole, err) })
		if err == nil && !kept {
			c.forget(ctx, whole.Seal.Blob.Root)
		}
	})
}

func (c *Changes) build(ctx context.Context, f, before content.File) (content.File, error) {
	return c.seal(ctx, f, identity.LocalSuites().Best(), func(w io.Writer) error {
		return c.stored(ctx, before).anywhere(func(base *io.SectionReader) error {
			return piped(c.stored(ctx, f).write, func(delta io.Reader) error { return patch(w, delta, base, f.Changes.Size) })
		})
	})
}

// built notes how building has ended, and tells whether the row keeps the whole.
func (c *Changes) built(ctx context.Context, id chat.MessageID, whole content.File, fault error) bool {
	delete(c.building, id)
	r, err := c.hist.Get(id)
	if err != nil || !r.File.Unbuilt() || ctx.Err() != nil {
		return false
	}
	t := c.hist.Begin()
	if r.File.Lacks = fault != nil; r.File.Lacks {
		c.recs.Set(t, askName(id), asking{})
	} else {
		r.File.WholeRoot = whole.Seal.Blob.Root
		r.File.Whole, t.Err = whole.Encode()
		c.around.Pin(t, holding(r, r.File.WholeRoot))
	}
	c.hist.Change(t, r)
	if err := c.hist.Commit(ctx, t); err != nil {
		c.Cfg.Log.Warn("chat: cannot save the state of a file's delta", "err", err)
		return false
	}
	if fault != nil {
		c.Cfg.Log.Info("chat: requesting the whole file", "err", fault)
		c.Ask(ctx)
		return false
	}
	c.around.Checked(ctx, id, nil)
	return true
}

// Again takes a message that repeats one that is here, or else one of its batch. If the
// first had changes and this has the whole, or this was converted to AES, the row
// goes over to that.
func (c *Changes) Again(t *history.Tx, first, r *history.Record, stored bool) {
	if row := t.Rows[first.Msg]; row != nil { // as this batch has left it
		first = row
	}
	if r.File == nil || r.File.IsChanges() || !first.File.IsChanges() && (!inChaCha(first.File) || inChaCha(r.File)) {
		return
	}
	was := *first.File
	if was.Done && was.Whole == nil {
		was.Whole, was.WholeRoot = was.Body, was.Root
	}
	if was.Whole != nil && !first.Sole && !r.Sole {
		return // it is built, and a receipt has told that; a sole reader tells by the blob
	}
	first.File, first.Sole = r.File, r.Sole
	if !stored {
		return
	}
	first.File.Whole, first.File.WholeRoot, first.File.Done = was.Whole, was.WholeRoot, was.Whole != nil
	if was.Root != was.WholeRoot {
		c.around.Unpin(t, holding(first, was.Root))
	}
	c.around.Pin(t, first)
	c.recs.Set(t, askName(first.Msg), nil)
	t.Add(c.hist.NameOps(first)...)
	c.hist.Change(t, first)
	t.Finally(func(ctx context.Context) {
		if err := chat.PassRule(ctx, c.Cfg.Agent, was.Root, r.File.Root); err != nil {
			c.Cfg.Log.Warn("chat: a file that is resent in full has lost its transfer schedule", "err", err)
		}
		c.around.Check(first.Msg)
	})
}

// recAsk + message: the whole of its file is wanted.
const recAsk = "whole/"

func askName(id chat.MessageID) string { return recAsk + id.String() }

type asking struct {
	Next  int64 `cbor:"1,keyasint,omitempty"` // s of Clock.Elapsed
	Pause int64 `cbor:"2,keyasint,omitempty"` // s
}

// firstPause is how long an answer is waited for. Each pause is twice the last.
const firstPause = time.Hour

// Ask asks for the files whose changes were of no use, and again for those that have not come.
func (c *Changes) Ask(ctx context.Context) {
	for name := range c.recs.Records(recAsk) {
		var a asking
		if c.hist.Closed() || c.recs.Read(name, &a) && c.Elapsed() < a.Next {
			continue
		}
		if err := c.ask(ctx, name, a); err != nil && !history.Quiet(err) {
			c.Cfg.Log.Debug("chat: ask for the whole of a file", "err", err) // again in a minute
		}
	}
}

func (c *Changes) ask(ctx context.Context, name string, a asking) error {
	id, err := chat.ParseMessageID(strings.TrimPrefix(name, recAsk))
	if err != nil {
		return err
	}
	r, err := c.hist.Get(id)
	if err != nil && !errors.Is(history.NotFound(err), chat.ErrNotFound) {
		return err
	}
	if err != nil || !r.File.Unbuilt() || c.Elapsed() >= r.Ends {
		return c.recs.PutRecord(name, nil)
	}
	body, err := content.Whole{Device: r.From, Sent: uint64(r.SentMS)}.Encode()
	if err != nil {
		return err
	}
	epoch, err := c.epochs.EpochFor(ctx, r.To(), r.Prec)
	if err != nil {
		return err
	}
	if _, err := c.epochs.SendControl(ctx, epoch, content.TypeWhole, body, r.Prec, r.Left(c.Elapsed())); err != nil {
		return err
	}
	a.Pause = max(2*a.Pause, int64(firstPause/time.Second))
	a.Next = c.Elapsed() + a.Pause
	t := c.hist.Begin()
	c.recs.Set(t, name, a)
	return c.hist.Commit(ctx, t)
}
