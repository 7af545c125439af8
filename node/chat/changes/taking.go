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

// Admit rejects a received delta or ChaCha20-encrypted file if the archive gets a copy of the
// message, because the archive could not tell what the recipients saw. It also rejects a delta
// in anything but a file message.
func (c *Changes) Admit(r *history.Record, epoch envelope.EpochID) error {
	if r.File.IsChanges() && (r.Type != chat.TypeFile || c.epochs.ArchiveFlags(epoch) != 0) {
		return fmt.Errorf("chat: changes where only a whole file may be: %w", envelope.ErrMalformed)
	}
	if inChaCha(r.File) && c.epochs.ArchiveFlags(epoch) != 0 {
		return fmt.Errorf("chat: an archived file that is not in AES: %w", envelope.ErrMalformed)
	}
	return nil
}

// Build applies a received delta in the background, once it is complete. If that is impossible,
// it requests the whole file.
func (c *Changes) Build(r *history.Record) {
	f, err := content.ParseFile(r.File.Body)
	if err != nil || c.building[r.Msg] || r.File.Lacks {
		return
	}
	base, before := c.baseVersion(r, f.Changes.Base)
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
		c.Locked(func() { kept = c.finishBuild(ctx, id, whole, err) })
		if err == nil && !kept {
			c.dropBlob(ctx, whole.Seal.Blob.Root)
		}
	})
}

func (c *Changes) build(ctx context.Context, f, before content.File) (content.File, error) {
	return c.seal(ctx, f, identity.LocalSuites().Best(), func(w io.Writer) error {
		return c.stored(ctx, before).withRandomAccess(func(base *io.SectionReader) error {
			return piped(c.stored(ctx, f).write, func(delta io.Reader) error { return patch(w, delta, base, f.Changes.Size) })
		})
	})
}

// finishBuild stores the outcome of applying a delta, and reports whether the row now refers to
// the rebuilt file.
func (c *Changes) finishBuild(ctx context.Context, id chat.MessageID, whole content.File, fault error) bool {
	delete(c.building, id)
	r, err := c.hist.Get(id)
	if err != nil || !r.File.Unbuilt() || ctx.Err() != nil {
		return false
	}
	t := c.hist.Begin()
	r.File.Lacks = fault != nil
	if r.File.Lacks {
		c.recs.Set(t, askName(id), wholeRequest{})
	} else {
		r.File.WholeRoot = whole.Seal.Blob.Root
		r.File.Whole, t.Err = whole.Encode()
		c.around.Pin(t, pinTarget(r, r.File.WholeRoot))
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

// Again handles message r, which duplicates an earlier message. The earlier message switches to
// r's file if r has the whole file instead of a delta, or has the file converted to AES. The
// last argument is false if the earlier message arrived in the same batch and is not stored
// yet.
func (c *Changes) Again(t *history.Tx, earlier, r *history.Record, stored bool) {
	if row := t.Rows[earlier.Msg]; row != nil { // as this batch has left it
		earlier = row
	}
	if r.File == nil || r.File.IsChanges() || !earlier.File.IsChanges() && (!inChaCha(earlier.File) || inChaCha(r.File)) {
		return
	}
	was := *earlier.File
	if was.Done && was.Whole == nil {
		was.Whole, was.WholeRoot = was.Body, was.Root
	}
	if was.Whole != nil && !earlier.Sole && !r.Sole {
		return // already rebuilt and confirmed; only a sole reader needs the new blob, because it confirms delivery by purging that blob's bundle
	}
	earlier.File, earlier.Sole = r.File, r.Sole
	if !stored {
		return
	}
	earlier.File.Whole = was.Whole
	earlier.File.WholeRoot = was.WholeRoot
	earlier.File.Done = was.Whole != nil
	if was.Root != was.WholeRoot {
		c.around.Unpin(t, pinTarget(earlier, was.Root))
	}
	c.around.Pin(t, earlier)
	c.recs.Set(t, askName(earlier.Msg), nil)
	t.Add(c.hist.NameOps(earlier)...)
	c.hist.Change(t, earlier)
	t.Finally(func(ctx context.Context) {
		from, to := was.Root, r.File.Root
		c.hist.Writer.Unlocked(func() error { return chat.PassRule(ctx, c.Cfg.Agent, from, to) }, func(err error) {
			c.Cfg.Log.Warn("chat: a file that is resent in full has lost its transfer schedule", "err", err)
		})
		c.around.Check(earlier.Msg)
	})
}

// recAsk + message ID is the record that stores a wholeRequest.
const recAsk = "whole/"

func askName(id chat.MessageID) string { return recAsk + id.String() }

// A wholeRequest is the retry state of a request for a whole file.
type wholeRequest struct {
	Next  int64 `cbor:"1,keyasint,omitempty"` // when to ask again, in seconds of Clock.Elapsed
	Pause int64 `cbor:"2,keyasint,omitempty"` // the current interval, in seconds
}

// firstPause is the wait before the first repeat of a request. Each further wait is twice as long.
const firstPause = time.Hour

// Ask sends the due requests for whole files whose deltas could not be applied.
func (c *Changes) Ask(ctx context.Context) {
	for name := range c.recs.Records(recAsk) {
		var a wholeRequest
		if c.hist.Closed() || c.recs.Read(name, &a) && c.Elapsed() < a.Next {
			continue
		}
		if err := c.ask(ctx, name, a); err != nil && !history.Quiet(err) {
			c.Cfg.Log.Debug("chat: ask for the whole of a file", "err", err) // again in a minute
		}
	}
}

func (c *Changes) ask(ctx context.Context, name string, a wholeRequest) error {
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
