package users

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A picture with a reduced copy is two ordinary file messages. Earlier releases, TAK clients, policies,
// the archive and the confirmation for packet radios therefore treat each as they do any file.

// reducedSuffix marks the copy for readers that do not know content.File.Reduced.
const reducedSuffix = "-reduced.jpg"

func reducedName(name string) string {
	stem := strings.TrimSuffix(name, path.Ext(name))
	stem = stem[:min(len(stem), chat.MaxFileName-len(reducedSuffix))]
	return strings.ToValidUTF8(stem, "") + reducedSuffix
}

// lacksCopy reports whether a picture needs a reduced copy and has none. Only the stored file tells
// its size, because a picture that does not fit the memory is streamed.
func lacksCopy(d chat.FileDraft, file *history.FileRecord) bool {
	if d.ReduceFromBytes == 0 || d.ReducedCopy != "" {
		return false
	}
	manifest, _ := content.ParseFile(file.Body) // this node has just encoded it
	return manifest.Seal.Size >= d.ReduceFromBytes
}

// sendPicture is SendFile for a draft with a ReducedCopy. It returns the message of the picture.
func (sn *sender) sendPicture(ctx context.Context, d chat.FileDraft, a delivery.Address, r io.Reader) (m chat.Message, err error) {
	small := chat.FileDraft{To: d.To, Name: reducedName(d.Name), MediaType: "image/jpeg", Screenshot: d.Screenshot, Reduced: true}
	sum := sha256.Sum256([]byte(d.ReducedCopy))
	if d.ContentID != "" {
		small.ContentID = "reduced " + hex.EncodeToString(sum[:])
	}
	if d.Once != "" { // a crash may come between the two messages
		once := sha256.Sum256(append(sum[:], d.Once...))
		small.Once = hex.EncodeToString(once[:16])
	}
	var labels []history.FileLabel
	if err := sn.locked(func() error { labels = sn.sharingLabels(small); return nil }); err != nil {
		return m, err
	}
	err = sn.withNewBlob(ctx, small, strings.NewReader(d.ReducedCopy), labels, func(b *storedBlob) (err error) {
		m, err = sn.sendWithCopy(ctx, d, a, r, reducedCopy{small, b})
		return err
	})
	return m, err
}

// A reducedCopy is stored, but is in no message yet.
type reducedCopy struct {
	draft chat.FileDraft
	blob  *storedBlob
}

func (sn *sender) sendWithCopy(ctx context.Context, d chat.FileDraft, a delivery.Address, r io.Reader, small reducedCopy) (m chat.Message, err error) {
	stored := d
	stored.Whole = true
	if d.OnRequest {
		stored.Rule.Way = steer.NotOverRadio
		d.Preview = "" // it would only delay the copy
	}
	sum := newFileSum()
	err = sn.withBlob(ctx, stored, io.TeeReader(r, sum), func(b *storedBlob) error {
		if b == nil {
			return errNoBlob
		}
		act, err := delivery.FileAct(d, a, sum)
		if d.ContentID != "" {
			act, err = sharedAct(d, a)
		}
		if err != nil {
			return err
		}
		file, err := b.recordOf(content.File{Name: d.Name, Type: d.MediaType, Preview: d.Preview, Screenshot: d.Screenshot, OnRequest: d.OnRequest})
		if err != nil {
			return err
		}
		file.Held = d.OnRequest
		m, err = sn.postWithCopy(ctx, d, a, act, file, small)
		return err
	})
	return m, err
}

// postWithCopy makes both messages. If the picture's fails, it recalls the copy. The caller holds the lock.
func (sn *sender) postWithCopy(ctx context.Context, d chat.FileDraft, a delivery.Address, act delivery.Act, file *history.FileRecord, small reducedCopy) (chat.Message, error) {
	known, err := sn.outbox.KnownAct(d.Once)
	if err != nil {
		return chat.Message{}, err
	}
	if known || sn.rules.RefusesFile(d.To, file) { // the outbox answers with the earlier message, or the refusal
		return sn.postLocked(ctx, a, act, func(r *history.Record, t *history.Tx) error { return sn.fillFile(t, r, d, file) })
	}
	first, err := sn.postCopy(ctx, d, a, small)
	if err != nil {
		return chat.Message{}, err
	}
	a.Prec = bundle.Routine
	file.Twin = first.Msg
	m, err := sn.postLocked(ctx, a, act, func(r *history.Record, t *history.Tx) error {
		if first.File == nil {
			return errEnded
		}
		first.File.Twin = r.Msg
		sn.hist.Change(t, first)
		return sn.fillFile(t, r, d, file)
	})
	if err != nil {
		err = errors.Join(err, sn.outbox.Recall(context.WithoutCancel(ctx), first))
	}
	return m, err
}

// postCopy returns the row of a reduced copy, which an interrupted attempt may have made already. It prefers
// the blob of an earlier message, so that a picture for several people crosses a radio once.
func (sn *sender) postCopy(ctx context.Context, d chat.FileDraft, a delivery.Address, small reducedCopy) (*history.Record, error) {
	earlier, err := sn.labelledBlob(small.blob.labels, false)
	if err != nil {
		return nil, err
	}
	file, err := cmp.Or(earlier, small.blob).record(small.draft, false)
	if err != nil {
		return nil, err
	}
	act, err := delivery.NewAct(small.draft.Once, chat.TypeFile, a)
	if err != nil {
		return nil, err
	}
	fill := func(r *history.Record, t *history.Tx) error { return sn.fillFile(t, r, d, file) }
	m, err := sn.postLocked(ctx, a, act, fill)
	if err == nil && m.File == nil { // that attempt has recalled it
		m, err = sn.postLocked(ctx, a, delivery.Act{}, fill)
	}
	if err != nil {
		return nil, err
	}
	return sn.hist.Get(m.ID)
}

// PathOfFiles returns the rate of the slowest radio on the way to a conversation's readers, or 0
// if none is known. canRequest reports whether each of them can request a file that is sent on
// request. Earlier releases cannot, an archive needs every file, and a room's burn timer would erase
// the message before the answer.
func (tr *transfers) PathOfFiles(to identity.Conversation) (rateBps uint64, canRequest bool, err error) {
	err = tr.locked(func() error {
		readers := tr.views.people.Others(to)
		rateBps = tr.Cfg.PathToUsers(readers...).RateBps
		old := slices.ContainsFunc(append(slices.Clone(readers), tr.User), func(u identity.UserID) bool {
			return !tr.Cfg.Roster.Understands(u, uint64(content.KindOnRequest))
		})
		_, burn := tr.views.rooms.Timers(to, 0, 0)
		canRequest = !old && len(tr.arch.State.Readers) == 0 && burn == 0
		return nil
	})
	return rateBps, canRequest, err
}

// Request asks the sender of a picture that is sent on request to let it cross radios.
func (tr *transfers) Request(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	var root blob.Root
	m, err := tr.messages.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		if err := tr.messages.alive(r); err != nil {
			return err
		}
		if r.File == nil {
			return errNoFile
		}
		root = r.File.Root
		return tr.views.fileWaits.Request(ctx, r)
	})
	if scheduler, ok := tr.Cfg.Agent.(chat.Helm); ok && err == nil {
		err = scheduler.Steer(ctx, root, steer.Change{}) // a rescheduled file is sought ahead of other waiting ones
	}
	return m, err
}
