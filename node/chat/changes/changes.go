// Package changes implements delta transfer: of a file that was sent to the same conversation
// before, only the differences ("changes") travel. The sender also keeps the whole file, and
// sends it to all recipients if one cannot apply the delta. A recipient rebuilds the whole file
// and stores it as its own blob, so no version depends on an earlier one.
//
// Sending starts at [Changes.Prepare], and receiving at [Changes.Build].
// mesh/envelope/FOLDERS.md has the format.
package changes

import (
	"context"
	"io"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Around holds callbacks into package delivery, which imports this package.
type Around struct {
	// Write encrypts a file into the blob store. It needs no lock.
	Write func(ctx context.Context, d chat.FileDraft, r io.Reader) (body []byte, root blob.Root, err error)
	// Pin protects the blob (encrypted file) that a stored message's File.Root names from
	// deletion, and Unpin releases it.
	Pin, Unpin func(t *history.Tx, r *history.Record)
	// Check starts verifying a message's file, and Checked records the result.
	Check   func(id chat.MessageID)
	Checked func(ctx context.Context, id chat.MessageID, fault error)
	// Withheld returns the security group whose policy hides a stored message from its user, or "".
	Withheld func(r *history.Record) string
	// Reseal re-encrypts a message and sends it.
	Reseal func(ctx context.Context, r *history.Record) error
	// Advance continues sending a message that was waiting.
	Advance func(ctx context.Context, r *history.Record) error
	// Run runs a function in the background, without the lock. It returns false if it cannot now.
	Run func(do func(ctx context.Context)) bool
	// Locked lets background work take the session's lock; see Changes.Locked.
	Locked func(do func())
}

// Changes computes and applies the file deltas of one user. Its methods need the session's lock
// unless they say otherwise.
type Changes struct {
	history.Owner
	hist   *history.History
	recs   *history.Records
	epochs *epochs.Epochs
	people *epochs.People
	arch   *epochs.Archive
	around Around

	building   map[chat.MessageID]bool // messages whose delta is being applied
	converting map[chat.MessageID]bool // messages whose file is being converted to another cipher; see FitSuite
	converter  chan struct{}           // held by the conversion that runs
	// Locked runs a function under the session's lock, unless the user has been locked.
	Locked func(do func())
}

// New returns the Changes of a session.
func New(own history.Owner, below epochs.Parts, around Around) *Changes {
	return &Changes{
		Owner: own, hist: below.Hist, recs: below.Recs, epochs: below.Epochs, people: below.People, arch: below.Arch,
		around: around, Locked: around.Locked, building: map[chat.MessageID]bool{},
		converting: map[chat.MessageID]bool{}, converter: make(chan struct{}, 1),
	}
}

// baseVersion returns the message, sent at the given time, on which r's delta is based. It
// returns nil unless that is a file from the same device to the same conversation, which the
// user could open now.
func (c *Changes) baseVersion(r *history.Record, sent uint64) (*history.Record, content.File) {
	b, err := c.hist.Known(r.From, sent)
	if err != nil || b == nil || b.To() != r.To() || !c.usable(b) {
		return nil, content.File{}
	}
	f, err := content.ParseFile(b.File.Readable())
	if err != nil || f.Changes != nil {
		return nil, content.File{}
	}
	return b, f
}

func (c *Changes) usable(b *history.Record) bool {
	return b.Type == chat.TypeFile && b.File != nil && b.File.Done && b.Burn == 0 && c.Elapsed() < b.Over() && c.around.Withheld(b) == ""
}

// View adjusts v, the description of r's file, if the file is sent as a delta.
func View(v chat.File, r *history.Record) chat.File {
	if !r.File.IsChanges() || r.Arch != nil {
		return v
	}
	f, _ := content.ParseFile(r.File.Body) // the body was validated on arrival
	v.Size = f.Size()
	if r.File.Lacks {
		v.Total = v.Size // about that much is to come
	} else {
		v.Changes = f.Seal.Blob.Length
	}
	return v
}

// pinTarget returns a stand-in for r that makes Pin and Unpin act on the blob with the given
// root hash.
func pinTarget(r *history.Record, root blob.Root) *history.Record {
	return &history.Record{Msg: r.Msg, File: &history.FileRecord{Root: root}}
}

// Drop adds to t the removal of this package's pins and records for a row with a file.
func (c *Changes) Drop(t *history.Tx, r *history.Record) {
	if r.File.Whole != nil {
		c.around.Unpin(t, pinTarget(r, r.File.WholeRoot))
	}
	if r.File.Lacks {
		c.recs.Set(t, askName(r.Msg), nil)
	}
	if !r.Out || r.Synced || r.Type != chat.TypeFile {
		return
	}
	name := c.versionName(r.To(), r.File.Body)
	if newest, _ := c.hist.FindOrNil(history.NameVersion, name...); newest != nil && newest.Msg == r.Msg {
		t.Add(c.hist.DropName(history.NameVersion, name...))
	}
}
