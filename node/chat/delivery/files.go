package delivery

import (
	"context"
	"errors"
	"fmt"
	"io"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/identity"
	"outrider/mesh/memory"
	"outrider/node/chat/changes"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
	"outrider/offline/policy"
)

// WriteFile seals a file into the blob store and returns its manifest. A large file that has
// an address starts to travel meanwhile. The caller does not hold the session's lock.
func (fs *Files) WriteFile(ctx context.Context, d chat.FileDraft, r io.Reader) (body []byte, root blob.Root, err error) {
	release, err := memory.Hold(ctx, encryptMemory)
	if err != nil {
		return nil, root, err
	}
	defer release()
	w, err := fs.Cfg.Blobs.NewWriter(ctx)
	if err != nil {
		return nil, root, fmt.Errorf("chat: write file: %w", err)
	}
	if agent, ok := fs.Cfg.Agent.(chat.EarlySender); ok && d.To != (identity.Conversation{}) {
		w = agent.SendEarly(w, func() []identity.Tag { return fs.changes.EarlyReaders(d) })
	}
	fail := func(err error) ([]byte, blob.Root, error) {
		return nil, root, fmt.Errorf("chat: write file: %w", errors.Join(err, w.Abort()))
	}
	seal, err := fileseal.EncryptWith(d.Suite, &limited{CtxReader: CtxReader{ctx, r}, rule: fs.Cfg.Policies.Policy(fs.User)}, leafWriter{w}, envelope.PadBucket)
	if why, ok := errors.AsType[*chat.PolicyError](err); ok {
		return nil, root, errors.Join(why, w.Abort())
	}
	if err != nil {
		return fail(err)
	}
	desc, err := w.Finish(ctx)
	if err != nil {
		return nil, root, fmt.Errorf("chat: write file: %w", err)
	}
	if seal.Blob.Root = desc.Root; desc != seal.Blob {
		err = errors.New("the store has another length")
	} else {
		body, err = content.File{Name: d.Name, Type: d.MediaType, Seal: seal, Preview: d.Preview, Screenshot: d.Screenshot, Reduced: d.Reduced}.Encode()
	}
	if err != nil {
		return nil, root, fmt.Errorf("chat: write file: %w", errors.Join(err, fs.Cfg.Blobs.Drop(ctx, desc.Root)))
	}
	return body, desc.Root, nil
}

// SuiteFor chooses the cipher of a new file. It takes the session's lock.
func (fs *Files) SuiteFor(to identity.Conversation) identity.Suite { return fs.changes.SuiteFor(to) }

// leafWriter adapts a BlobWriter.
type leafWriter struct{ w chat.BlobWriter }

func (l leafWriter) WriteLeaf(_ int, data []byte) error { return l.w.WriteLeaf(data) }

// CtxReader ends with its context.
type CtxReader struct {
	Ctx context.Context
	R   io.Reader
}

func (c CtxReader) Read(b []byte) (int, error) {
	if err := c.Ctx.Err(); err != nil {
		return 0, err
	}
	return c.R.Read(b)
}

// blobPurgeKey is derived from the file's key as message purge keys are from
// message keys, with "blob" and any purge salt as context.
func blobPurgeKey(f content.File) bundle.PurgeKey {
	info := []byte("blob")
	if f.Shared() {
		info = append(info, f.PurgeSalt[:]...)
	}
	d := identity.Derive(f.Seal.Key, identity.LabelMessagePurge, info)
	return bundle.PurgeKey(d[:16])
}

// PinOp keeps the leaves of a message's file here, whatever the mesh does.
func (fs *Files) PinOp(t *history.Tx, r *history.Record) {
	fs.pin(t, r.File.Root, r.Msg)
	if r.File.Whole != nil {
		fs.pin(t, r.File.WholeRoot, r.Msg)
	}
}

func (fs *Files) pin(t *history.Tx, root blob.Root, msg chat.MessageID) {
	t.Add(chat.PutKV{Bucket: chat.BucketPin, Key: PinKey(root, msg), Value: []byte{1}})
	t.Then(func() { fs.pins.pin(root, msg) })
}

// dropFile lets the leaves of a message's file go.
func (fs *Files) dropFile(t *history.Tx, r *history.Record) {
	if r.File == nil {
		return
	}
	fs.changes.Drop(t, r)
	fs.hist.DropLabels(t, r)
	delete(fs.early, r.Msg)
	root, msg := r.File.Root, r.Msg
	fs.forgetBundles(r)
	t.Add(chat.DeleteKV{Bucket: chat.BucketPin, Key: PinKey(root, msg)}, fs.hist.DropName(history.NameRoot, root[:]))
	received := !r.Out
	t.Then(func() {
		if !fs.pins.Unpin(root, msg) {
			return
		}
		if agent, ok := fs.Cfg.Agent.(chat.FileCarrier); ok && received && agent.Carries(root) {
			return // this node may be the only way to another recipient
		}
		fs.hist.Writer.Unlocked(func() error {
			if fs.pins.Pinned(root) { // by another message meanwhile
				return nil
			}
			return fs.Cfg.Blobs.Drop(context.Background(), root)
		}, func(err error) { fs.Cfg.Log.Warn("chat: cannot delete a file's chunks", "err", err) })
	})
}

// BlobEvent tells the screens of progress, and checks a file that is complete.
func (fs *Files) BlobEvent(root blob.Root, complete bool) {
	fs.followers.wake()
	for _, r := range fs.rowsOf(root) {
		fs.Changed(r.Msg)
		if complete {
			fs.CheckFile(r.Msg)
		} else {
			fs.checkEarly(r)
		}
		if r.Arch == nil {
			fs.screens.show(chat.UpdateFile, r)
		}
	}
}

// ResumeChecks verifies the received files whose verification a logout or crash has prevented.
// Redelivered blob bundles are not enough for that: if several rows have one blob, the file can be
// complete without a row's own bundle. It calls yield before each row, which may release the lock.
func (fs *Files) ResumeChecks(yield func()) {
	for _, id := range fs.pins.All() {
		yield()
		if fs.hist.Closed() {
			return
		}
		r, err := fs.hist.Get(id) // fails for another user's row
		if err == nil && r.File != nil && !r.File.Done && !r.File.Bad && fs.whole(r.File.Root) {
			fs.CheckFile(id)
		}
	}
}

// CheckFile reads a file that is complete from end to end, beside the loop,
// before anybody is told that it has arrived.
func (fs *Files) CheckFile(id chat.MessageID) {
	r, err := fs.hist.Get(id)
	if err != nil || r.File == nil || !fs.checking[id].IsZero() || r.Out && !r.Synced || fs.rules.Withheld(r) != "" {
		return // what is withheld is not opened, and its author not told that it is here
	}
	if r.File.Unbuilt() && r.Arch == nil {
		fs.changes.Build(r)
		return
	}
	if !fs.whole(r.File.Root) {
		fs.Changed(id)
		return
	}
	f, err := content.ParseFile(r.File.Body)
	if err != nil {
		return
	}
	known := r.File.Done || r.File.Bad // then only the telling is left, from before a crash
	opened := fs.followers.opened(id, f.Seal)
	if e := fs.early[id]; e.seal == f.Seal {
		known, opened = known || e.whole, max(opened, e.opened)
	}
	delete(fs.early, id)
	started := fs.jobs.run(func(ctx context.Context) {
		var err error
		if !known {
			err = checkSlots(f.Seal).Do(ctx, func() error { return fs.followers.verify(ctx, id, f.Seal, fs.proven(ctx, f.Seal.Blob), opened) })
		}
		fs.Checked(ctx, id, err)
	})
	if started {
		fs.checking[id] = r.File.Root
	}
}

// NoteChecked makes the outcome durable and acknowledges the file.
func (fs *Files) NoteChecked(ctx context.Context, id chat.MessageID, fault error) {
	root, ran := fs.checking[id]
	delete(fs.checking, id)
	fs.followers.wake()
	r, err := fs.hist.Get(id)
	if err != nil || r.File == nil || ctx.Err() != nil {
		return
	}
	if ran && root != r.File.Root { // the file was sent again as another blob during the check
		fs.CheckFile(id)
		return
	}
	bad := errors.Is(fault, envelope.ErrForged) || errors.Is(fault, envelope.ErrMalformed)
	if fault != nil && !bad {
		fs.Cfg.Log.Warn("chat: a file could not be checked", "err", fault)
		return
	}
	t := fs.hist.Begin()
	if !r.File.Done && !r.File.Bad {
		r.File.Done, r.File.Bad = !bad, bad
		fs.hist.Change(t, r)
	}
	if r.File.Done && r.Arch == nil && fs.needsReceipt(r) {
		fs.receipts.ConfirmRow(t, content.TypeComplete, r)
	}
	if err := fs.hist.Commit(ctx, t); err != nil {
		fs.Cfg.Log.Warn("chat: cannot record that a file is complete", "err", err)
		return
	}
	if r.File.Done {
		fs.releaseBlob(ctx, r)
	}
	if r.Arch != nil && !fs.hist.Closed() {
		fs.screens.Tell(chat.Update{Kind: chat.UpdateArchive})
	} else if !fs.hist.Closed() {
		fs.screens.show(chat.UpdateFile, r)
	}
}

type leafReader struct {
	ctx   context.Context
	blobs chat.Blobs
	root  blob.Root
}

func (l leafReader) ReadLeaf(i int) ([]byte, error) {
	if err := l.ctx.Err(); err != nil {
		return nil, err
	}
	return l.blobs.ReadLeaf(l.ctx, l.root, i)
}

func (fs *Files) OpenFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	view, seal, err := fs.readable(id)
	if err != nil {
		return view, nil, err
	}
	return view, newPlainFile(ctx, seal.Packed, func(ctx context.Context, w io.Writer) error {
		return fileseal.Decrypt(seal, fs.proven(ctx, seal.Blob), w)
	}), nil
}

// readable says whether a file may be read now. With ErrNotComplete the seal is that of the
// leaves that come, or zero if only changes do.
func (fs *Files) readable(id chat.MessageID) (view chat.File, seal fileseal.Seal, err error) {
	r, err := fs.visibility.Shown(id)
	if err != nil {
		return view, seal, history.NotFound(err)
	}
	if r.Gone || fs.visibility.Ending(r) != EndsLater {
		return view, seal, chat.ErrGone
	}
	if r.File == nil {
		return view, seal, fmt.Errorf("chat: the message has no file: %w", chat.ErrNotFound)
	}
	if g := fs.rules.Withheld(r); g != "" {
		return view, seal, fmt.Errorf("chat: %s: %w", WithheldReason(r.Type, g).Text, &chat.PolicyError{Group: g, Type: r.Type})
	}
	view, f := fs.FileView(r)
	switch {
	case r.File.Bad:
		return view, seal, fmt.Errorf("chat: the file is not what its sender announced: %w", chat.ErrGone)
	case view.Complete:
		return view, f.Seal, nil
	case r.File.LostAtSender():
		return view, seal, chat.ErrFileLost
	case r.File.Done:
		fs.Changed(id) // so that its sender is asked for the lost part
		return view, f.Seal, chat.ErrFileDamaged
	case r.File.IsChanges():
		return view, seal, chat.ErrNotComplete
	}
	return view, f.Seal, chat.ErrNotComplete
}

// FileView describes a file as it is now.
func (fs *Files) FileView(r *history.Record) (chat.File, content.File) {
	f, err := content.ParseFile(r.File.Readable())
	if err != nil {
		return chat.File{}, f
	}
	v := chat.File{Name: f.Name, Preview: f.Preview, Size: f.Seal.Size, MediaType: f.Type, Total: f.Seal.Blob.Length, Complete: r.File.Done}
	v.Screenshot = f.Screenshot || screenshotName().MatchString(f.Name)
	v.Filed = f.Filed
	v.Reduced = f.Reduced
	v.OnRequest = f.OnRequest
	v.NotReduced = r.File.NotReduced
	if f.Reduced {
		v.FullPicture = r.File.Twin
	} else {
		v.ReducedCopy = r.File.Twin
	}
	if !policy.ShowsInline(fs.Cfg.Policies.Policy(fs.User).PreviewTypes, f.Name) {
		v.NoInline, v.Preview = true, ""
	}
	if v.MediaType == "" {
		v.MediaType = "application/octet-stream"
	}
	have, total, err := fs.Cfg.Blobs.Progress(f.Seal.Blob.Root)
	switch {
	case err != nil, r.File.Lacks:
	case have >= total:
		v.Have = v.Total
	default:
		v.Have = min(uint64(have)*blob.LeafSize, v.Total)
	}
	if v.Complete && v.Have < v.Total {
		v.Complete = false // leaves were lost since: the disk was changed under us
	}
	return changes.View(v, r), f
}

// Files has the content of messages with files: pinned, checked, opened.
type Files struct {
	history.Owner
	jobs       *Jobs
	pins       *Pins
	hist       *history.History
	epochs     *epochs.Epochs
	changes    *changes.Changes
	receipts   *receipts.Receipts
	rules      *Rules
	visibility *visibility
	screens    *screens
	followers  followers
	reviews    reviews

	withdrawals withdrawals

	blobs    map[blob.Root][]blobBundle                                // blob bundles that arrived, by root
	checking map[chat.MessageID]blob.Root                              // files that are being checked
	early    map[chat.MessageID]earlyCheck                             // what checkEarly has found
	Checked  func(ctx context.Context, id chat.MessageID, fault error) // ends a check, outside of the session's lock
}
