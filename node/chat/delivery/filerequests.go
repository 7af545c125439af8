package delivery

import (
	"context"
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/steer"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A picture that is sent on request has the schedule steer.NotOverRadio, so it takes any fast path
// by itself. A reader's request is a file report, which is repeated until the file is there. It
// makes the sender lift the schedule, for all readers.

func isOnRequest(f *history.FileRecord) bool {
	manifest, _ := content.ParseFile(f.Body) // it parsed when it was stored
	return manifest.OnRequest
}

// requestState returns whether a file waits for a request or for the answer to one, or WaitNone.
func (fw *FileWaits) requestState(r *history.Record) content.WaitCause {
	if r.WrittenHere() {
		if r.File.Held && !r.Settled() {
			return content.WaitUnrequested
		}
		return content.WaitNone
	}
	if r.File.Done || !isOnRequest(r.File) {
		return content.WaitNone
	}
	if !r.File.Requested {
		return content.WaitUnrequested // parts may have come during a short contact
	}
	if have, _, _ := fw.Cfg.Blobs.Progress(r.File.Root); have > 0 {
		return content.WaitNone
	}
	return content.WaitRequested
}

// Request asks the sender of a file that is sent on request to let it cross radios.
func (fw *FileWaits) Request(ctx context.Context, r *history.Record) error {
	if r.WrittenHere() || !isOnRequest(r.File) {
		return &chat.Plain{Text: "that file does not wait for a request from here", Is: chat.ErrState}
	}
	if r.File.Done || r.File.Requested {
		return nil
	}
	r.File.Requested = true
	if !fw.mayReport(r) {
		r.File.Requested = false
		return &chat.Plain{Text: "this device cannot send requests in that conversation: ask the sender for the picture", Is: chat.ErrState}
	}
	if err := fw.hist.Save(ctx, r); err != nil {
		return err
	}
	fw.files.Changed(r.Msg)
	fw.screens.Changed(r)
	return nil
}

// releaseIfRequested lifts the schedule of a held file that a reader has requested, and reports
// whether that is in progress. The row changes only afterwards, so that a crash loses no request.
func (fw *FileWaits) releaseIfRequested(r *history.Record) bool {
	requested := slices.ContainsFunc(r.File.Heard, func(h history.HeardWait) bool { return h.Wait.Cause == content.WaitRequested })
	scheduler, ok := fw.Cfg.Agent.(chat.Helm)
	if !r.File.Held || !requested || !ok {
		return false
	}
	id, root := r.Msg, r.File.Root
	if fw.releasing[id] {
		return true
	}
	fw.releasing[id] = fw.files.jobs.run(func(ctx context.Context) {
		err := scheduler.Steer(ctx, root, steer.Change{Way: new(steer.AnyWay)}) // it waits for the disk
		fw.locked(func() {
			delete(fw.releasing, id)
			if err == nil {
				err = fw.noteReleased(ctx, id, root)
			}
			if err != nil && !history.Quiet(err) {
				fw.Cfg.Log.Warn("chat: a requested picture is delayed", "err", err) // the next review tries again
			}
		})
	})
	return true
}

func (fw *FileWaits) noteReleased(ctx context.Context, id chat.MessageID, root blob.Root) error {
	r, err := fw.hist.Get(id)
	if err != nil || r.File == nil || r.File.Root != root { // a converted file has its own schedule
		return err
	}
	r.File.Held = false
	if err := fw.hist.Save(ctx, r); err != nil {
		return err
	}
	fw.screens.Changed(r)
	return nil
}
