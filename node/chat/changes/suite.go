package changes

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/sleep"
)

// convertPause follows a conversion that has failed, for instance on a full disk.
const convertPause = 10 * time.Minute

// SuiteFor chooses the cipher of a new file: ChaCha20-Poly1305 if AES is slow on any device
// in the conversation, all of them accept it, and nobody archives. It takes the lock itself.
func (c *Changes) SuiteFor(to identity.Conversation) (suite identity.Suite) {
	c.Locked(func() {
		if len(c.arch.State.Readers) > 0 {
			return
		}
		all := c.suitesOf(c.User)
		for _, u := range c.people.Others(to) {
			all = all.And(c.suitesOf(u))
		}
		suite = all.Best()
	})
	return suite
}

// suitesOf returns what holds for all devices of a user. The roster may not know yet that
// this one is in FIPS mode.
func (c *Changes) suitesOf(u identity.UserID) identity.Suites {
	return identity.Suites{
		ChaCha:  identity.LocalSuites().ChaCha && c.Cfg.Roster.Understands(u, uint64(content.KindChaCha)),
		FastAES: c.Cfg.Roster.Understands(u, uint64(content.KindFastAES)),
	}
}

func inChaCha(file *history.FileRecord) bool {
	if file == nil {
		return false
	}
	f, _ := content.ParseFile(file.Body) // it was parsed when it came
	return f.Seal.Suite == identity.ChaCha20Poly1305
}

// acceptsSuite reports whether every reader of an epoch accepts the cipher of a row's file.
func (c *Changes) acceptsSuite(r *history.Record, epoch envelope.EpochID) bool {
	if !inChaCha(r.File) {
		return true
	}
	info, _ := c.epochs.Ring.Info(epoch)
	return c.epochs.ArchiveFlags(epoch) == 0 && !slices.ContainsFunc(info.Members, func(m envelope.Member) bool { return !c.suitesOf(m.User).ChaCha })
}

// FitSuite tells whether every reader of an epoch accepts the cipher of a row's file, and that its
// blob is shared. If not, it converts the file to AES under a new key in the background, and then
// lets the message go on.
func (c *Changes) FitSuite(r *history.Record, epoch envelope.EpochID) bool {
	if c.acceptsSuite(r, epoch) && c.acceptsSharing(r, epoch) {
		return true
	}
	if id := r.Msg; !c.converting[id] {
		f, _ := content.ParseFile(r.File.Body)
		c.converting[id] = c.around.Run(func(ctx context.Context) {
			if err := c.convert(ctx, id, f); err != nil && !history.Quiet(err) {
				c.Cfg.Log.Warn("chat: a file stays queued until it can be converted to AES; check the free space", "err", err)
				sleep.For(ctx, convertPause)
			}
			c.Locked(func() { delete(c.converting, id) })
		})
	}
	return false
}

func (c *Changes) convert(ctx context.Context, id chat.MessageID, f content.File) error {
	c.converter <- struct{}{}
	defer func() { <-c.converter }()
	if c.hist.Closed() {
		return chat.ErrLocked
	}
	aes, err := c.seal(ctx, f, identity.AESGCM, c.stored(ctx, f).write)
	if err != nil {
		return err
	}
	aes.Original = f.Seal.Blob.Root
	clear(aes.PurgeSalt[:]) // no other message has the new key
	kept := false
	// A confirmation for packet radios does not pass: it was given for one transmission.
	err = chat.PassRule(ctx, c.Cfg.Agent, aes.Original, aes.Seal.Blob.Root)
	if err == nil {
		c.Locked(func() { kept, err = c.converted(ctx, id, aes) })
	}
	if !kept {
		c.dropBlob(ctx, aes.Seal.Blob.Root)
	}
	return err
}

// CopyInAES stores a copy in AES of a file that has another cipher, and returns nil for any
// other. It needs no lock. The caller drops the copy's blob.
func (c *Changes) CopyInAES(ctx context.Context, file *history.FileRecord) (*history.FileRecord, error) {
	if !inChaCha(file) {
		return nil, nil
	}
	f, _ := content.ParseFile(file.Body)
	aes, err := c.seal(ctx, f, identity.AESGCM, c.stored(ctx, f).write)
	if err != nil {
		return nil, err
	}
	aes.Original = f.Seal.Blob.Root
	body, err := aes.Encode()
	return &history.FileRecord{Body: body, Root: aes.Seal.Blob.Root}, err
}

// converted sends a message with its file in AES, unless it has gone or ended meanwhile.
// The original stays, because earlier readers may still be fetching it.
func (c *Changes) converted(ctx context.Context, id chat.MessageID, aes content.File) (kept bool, err error) {
	r, err := c.hist.Get(id)
	if err != nil || r.File == nil || r.File.Root != aes.Original || r.Sealed != nil {
		return false, nil
	}
	t := c.hist.Begin()
	r.File = &history.FileRecord{
		Root: aes.Seal.Blob.Root, Done: true, Whole: r.File.Body, WholeRoot: r.File.Root, Before: r.File.Before, Labels: r.File.Labels,
		Twin: r.File.Twin, Held: r.File.Held, NotReduced: r.File.NotReduced,
	}
	r.File.Body, t.Err = aes.Encode()
	c.around.Pin(t, r)
	t.Add(c.hist.NameOps(r)...)
	c.hist.Change(t, r)
	t.Then(func() { kept = true })
	if err = c.hist.Commit(ctx, t); err == nil {
		err = c.around.Advance(ctx, r)
	}
	return kept, err
}
