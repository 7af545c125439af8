package changes

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

const (
	// minDeltaFileBytes is the size of the smallest encrypted file for which a delta is tried.
	minDeltaFileBytes = 32 << 10
	// maxBack is how many earlier versions are searched for one that all readers have.
	maxBack = 8
)

// versionName returns the history.NameVersion index name for a file's name in a conversation.
func (c *Changes) versionName(to identity.Conversation, body []byte) [][]byte {
	f, _ := content.ParseFile(body) // this device encoded it
	return c.versionsOf(to, f.Name)
}

func (c *Changes) versionsOf(to identity.Conversation, name string) [][]byte {
	conv := c.hist.ConvOf(to)
	return [][]byte{conv[:], []byte(name)}
}

// EarlyReaders returns the inbox tags (addresses) of the devices to which a file may be sent
// while it is still being written. It returns none if the transfer is restricted or a delta may
// replace the file. It takes the session's lock itself.
func (c *Changes) EarlyReaders(d chat.FileDraft) (tags []identity.Tag) {
	if d.Rule != (steer.Rule{}) {
		return nil
	}
	c.Locked(func() {
		if base, _ := c.chooseBase(d); base != nil && !d.Whole && d.Burn == 0 {
			return
		}
		for _, u := range c.people.Others(d.To) {
			for _, device := range c.Cfg.Roster.Devices(u) {
				tags = append(tags, c.epochs.Ring.InboxTag(device.ID))
			}
		}
	})
	return tags
}

// Prepare returns the record of a file that was just encrypted. It uses a delta instead of the
// whole file if that saves at least a quarter. It takes the session's lock itself, and releases
// it while reading. If the caller does not store the record, the caller must delete two blobs:
// the one that the root argument names, and the one that the record's Root names.
func (c *Changes) Prepare(ctx context.Context, d chat.FileDraft, body []byte, root blob.Root) *history.FileRecord {
	plain := &history.FileRecord{Body: body, Root: root, Done: true}
	whole, err := content.ParseFile(body)
	if err != nil || d.Whole || d.Burn > 0 || whole.Seal.Blob.Length < minDeltaFileBytes || d.To == identity.With(c.User) {
		return plain
	}
	var base *history.Record
	var before content.File
	c.Locked(func() { base, before = c.chooseBase(d) })
	if base == nil || before.Seal.Size < whole.Seal.Size/4 {
		return plain
	}
	f, err := c.seal(ctx, whole, identity.AESGCM, func(w io.Writer) error {
		return diff(w, c.stored(ctx, before).version(), c.stored(ctx, whole).version())
	})
	if err != nil {
		if !errors.Is(err, errTooMuch) && ctx.Err() == nil {
			c.Cfg.Log.Info("chat: cannot compute a file's delta; sending the whole file", "err", err)
		}
		return plain
	}
	f.Changes = &content.Changes{Base: uint64(base.SentMS), Size: whole.Seal.Size, Whole: root}
	changed, err := f.Encode()
	if err != nil || f.Seal.Blob.Length > whole.Seal.Blob.Length/4*3 {
		c.dropBlob(ctx, f.Seal.Blob.Root)
		return plain
	}
	return &history.FileRecord{Body: changed, Root: f.Seal.Blob.Root, Done: true, Of: root, Whole: body, WholeRoot: root}
}

// chooseBase returns the earlier version of the file on which a delta can be based. That is the
// newest version that all its readers have and will keep long enough. Its remaining lifetime
// must be at least half of the new file's lifetime, or half of its own total lifetime if that
// is shorter.
func (c *Changes) chooseBase(d chat.FileDraft) (*history.Record, content.File) {
	life := int64(min(cmp.Or(d.TTL, c.Cfg.MaxTTL), c.Cfg.MaxTTL) / time.Second)
	b, _ := c.hist.FindOrNil(history.NameVersion, c.versionsOf(d.To, d.Name)...)
	for range maxBack {
		if b == nil || b.File == nil {
			break
		}
		if b.Settled() && b.Sealed != nil && c.epochs.ArchiveFlags(b.Sealed.Epoch) == 0 && b.Ends-c.Elapsed() >= min(life, b.TTL)/2 && c.mayAcceptDelta(b) {
			return c.baseVersion(b, uint64(b.SentMS))
		}
		b, _ = c.hist.Get(b.File.Before)
	}
	return nil, content.File{}
}

// mayAcceptDelta reports false if the recipient of a direct message runs a release without
// deltas, so that none is computed in vain. Fit makes the final decision.
func (c *Changes) mayAcceptDelta(b *history.Record) bool {
	return b.Kind != identity.Direct || c.Cfg.Roster.Understands(b.In, uint64(content.TypeWhole))
}

// Keep adds a new outgoing file to the index in which later versions find their base.
func (c *Changes) Keep(t *history.Tx, r *history.Record) {
	name := c.versionName(r.To(), r.File.Body)
	if newest, _ := c.hist.FindOrNil(history.NameVersion, name...); newest != nil {
		r.File.Before = newest.Msg
	}
	t.Add(c.hist.NameOp(r.Msg, history.NameVersion, name...))
}

// Fit replaces r's delta by the whole file, unless every reader of the epoch (the period of one
// key) has confirmed the base version. A re-encrypted message always has the whole file,
// because it is re-encrypted for a reader who has lost data or is new.
func (c *Changes) Fit(ctx context.Context, r *history.Record, epoch envelope.EpochID) error {
	if !r.File.IsChanges() || len(r.Past) == 0 && r.Burn == 0 && c.allHave(r, epoch) {
		return nil
	}
	t := c.hist.Begin()
	c.around.Unpin(t, pinTarget(r, r.File.Root))
	r.File = &history.FileRecord{Body: r.File.Whole, Root: r.File.WholeRoot, Done: true, Before: r.File.Before}
	c.around.Pin(t, r)
	t.Add(c.hist.NameOps(r)...)
	c.hist.Change(t, r)
	return c.hist.Commit(ctx, t)
}

func (c *Changes) allHave(r *history.Record, epoch envelope.EpochID) bool {
	f, err := content.ParseFile(r.File.Body)
	if err != nil {
		return false
	}
	b, _ := c.baseVersion(r, f.Changes.Base)
	info, ok := c.epochs.Ring.Info(epoch)
	if b == nil || !ok || !b.Settled() {
		return false
	}
	has := map[identity.DeviceID]bool{c.Device: true}
	for _, d := range b.Devices {
		has[d.ID] = true
	}
	return !slices.ContainsFunc(info.Members, func(m envelope.Member) bool {
		return !has[m.Device] || m.Device != c.Device && !c.Cfg.Roster.Understands(m.User, uint64(content.TypeWhole))
	})
}

// TakeAsk handles a reader's request for the whole of a file that was sent as a delta. The
// message is then no longer a delta, so it is resent only once.
func (c *Changes) TakeAsk(t *history.Tx, m *envelope.Opened) error {
	ask, err := content.ParseWhole(m.Inner.Body)
	if err != nil || ask.Device != c.Device {
		return err
	}
	t.Finally(func(ctx context.Context) {
		r, err := c.hist.Known(c.Device, ask.Sent)
		if err == nil && r != nil && r.File.IsChanges() && r.Sealed != nil && !r.Settled() && c.Elapsed() < r.Ends &&
			slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool { return d.ID == m.Device }) {
			err = c.around.Reseal(ctx, r)
		}
		if err != nil && !history.Quiet(err) {
			c.Cfg.Log.Warn("chat: cannot send the whole file", "err", err) // the reader asks again
		}
	})
	return nil
}
