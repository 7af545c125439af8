package users

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/steer"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A storedBlob is an encrypted file that is complete on this node, and from which rows can be made.
type storedBlob struct {
	seal   fileseal.Seal
	shared bool // more than one message may use it
	labels []history.FileLabel
}

// record returns the file of a new row. For a shared blob, each call draws a new purge salt.
func (b *storedBlob) record(d chat.FileDraft, filed bool) (*history.FileRecord, error) {
	return b.recordOf(content.File{Name: d.Name, Type: d.MediaType, Preview: d.Preview, Screenshot: d.Screenshot, Reduced: d.Reduced, Filed: filed})
}

// recordOf is record for a manifest that lacks only its seal.
func (b *storedBlob) recordOf(f content.File) (*history.FileRecord, error) {
	f.Seal = b.seal
	if b.shared {
		rand.Read(f.PurgeSalt[:]) // documented never to fail
	}
	body, err := f.Encode()
	return &history.FileRecord{Body: body, Root: b.seal.Blob.Root, Done: true, Labels: b.labels}, err
}

// errNoBlob asks withBlob to encrypt the file.
var errNoBlob = errors.New("chat: the file is not stored yet")

// withBlob calls use under the lock, with the blob of an earlier draft that had the same ContentID,
// or nil. If use returns errNoBlob, withBlob encrypts r without the lock, and calls use again.
func (sn *sender) withBlob(ctx context.Context, d chat.FileDraft, r io.Reader, use func(*storedBlob) error) error {
	var labels []history.FileLabel
	err := sn.locked(func() error {
		labels = sn.sharingLabels(d)
		earlier, err := sn.labelledBlob(labels, d.OnRequest)
		if err != nil {
			return err
		}
		return use(earlier)
	})
	if !errors.Is(err, errNoBlob) {
		return err
	}
	return sn.withNewBlob(ctx, d, r, labels, func(b *storedBlob) error {
		return sn.locked(func() error { return use(b) })
	})
}

// sharingLabels returns the label under which a draft's blob is shared, or nil if it is not.
func (sn *sender) sharingLabels(d chat.FileDraft) []history.FileLabel {
	if d.ContentID == "" || !sn.changes.MayShareBlob(d.To) {
		return nil
	}
	return []history.FileLabel{sn.hist.ContentLabel(d.ContentID)}
}

// labelledBlob returns a usable blob with the result of sharingLabels, or nil. held says whether it
// must wait for a request or must not: the schedule belongs to the blob.
func (sn *sender) labelledBlob(labels []history.FileLabel, held bool) (*storedBlob, error) {
	if len(labels) == 0 {
		return nil, nil
	}
	rows, err := sn.hist.Labelled(labels[0])
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		if b := sn.blobOf(row); b != nil && row.File.Held == held {
			b.labels = labels
			return b, nil
		}
	}
	return nil, nil
}

// withNewBlob encrypts r, sets its schedule and calls use, all without the lock. It deletes the blob
// afterwards unless a row has pinned it.
func (sn *sender) withNewBlob(ctx context.Context, d chat.FileDraft, r io.Reader, labels []history.FileLabel, use func(*storedBlob) error) error {
	d.Suite = sn.files.SuiteFor(d.To)
	body, root, err := sn.files.WriteFile(ctx, d, r)
	if err != nil {
		return err
	}
	f, err := content.ParseFile(body)
	if err == nil {
		err = setInitialSchedule(ctx, sn.Cfg.Agent, &history.FileRecord{Root: root}, d.Rule)
	}
	if d.OnRequest && errors.Is(err, chat.ErrState) {
		err = nil // the table of schedules is full, so the picture follows unasked
	}
	if err == nil {
		err = use(&storedBlob{seal: f.Seal, shared: len(labels) > 0, labels: labels})
	}
	if !sn.pins.Pinned(root) {
		err = errors.Join(err, sn.Cfg.Blobs.Drop(context.WithoutCancel(ctx), root))
	}
	return err
}

// blobOf returns the blob of a row, or nil unless it may be used again. A file that burns after
// reading may not: its key has to end with it.
func (sn *sender) blobOf(r *history.Record) *storedBlob {
	if r.File == nil || r.Burn > 0 || sn.lifetimes.Ending(r) != delivery.EndsLater || sn.rules.Withheld(r) != "" {
		return nil
	}
	view, f := sn.files.FileView(r)
	if !view.Complete || f.Changes != nil {
		return nil
	}
	return &storedBlob{seal: f.Seal, shared: true}
}

// sendShared is SendFile for a draft with a ContentID. It sends no delta, which would be another
// blob for each recipient.
func (sn *sender) sendShared(ctx context.Context, d chat.FileDraft, a delivery.Address, plain io.Reader) (m chat.Message, err error) {
	if d.Rule != (steer.Rule{}) {
		return m, fmt.Errorf("chat: a file with a content ID cannot have its own transfer schedule: %w", chat.ErrInvalid)
	}
	act, err := sharedAct(d, a)
	if err != nil {
		return m, err
	}
	err = sn.withBlob(ctx, d, plain, func(b *storedBlob) (err error) {
		m, err = sn.postLocked(ctx, a, act, func(r *history.Record, t *history.Tx) error {
			if b == nil {
				return errNoBlob
			}
			file, err := b.record(d, false)
			if err != nil {
				return err
			}
			return sn.fillFile(t, r, d, file)
		})
		return err
	})
	return m, err
}

// sharedAct is delivery.FileAct for a draft with a ContentID, which stands for the file's bytes.
func sharedAct(d chat.FileDraft, a delivery.Address) (delivery.Act, error) {
	sum := sha256.New()
	sum.Write([]byte(d.ContentID))
	return delivery.FileAct(d, a, sum)
}
