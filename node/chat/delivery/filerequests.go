package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/steer"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/paths"
)

// A picture that is sent on request has the schedule steer.NotOverRadio, so it takes any fast path
// by itself. A reader's request is a file report, which is repeated until the file is there. It
// makes the sender lift the schedule, for all readers.

// The schedule does not tell a fast radio from a slow one. So a reader's node requests the picture by
// itself if it does not come although the path is fast enough.
const (
	// shortTransfer is the airtime up to which it does. That is half of what makes a sender hold a
	// picture, because the two ends measure the rate separately.
	shortTransfer = 30 * time.Second
	// stillFor is how long no part must have arrived. It is also the time between two looks at the path.
	stillFor = 15 * time.Second
)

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

// requestIfFast requests a received picture that stands still on a fast path. It reports whether the
// picture waits for a request.
func (fw *FileWaits) requestIfFast(ctx context.Context, r *history.Record, rv *review) (waits bool, err error) {
	if fw.requestState(r) != content.WaitUnrequested {
		return false, nil
	}
	now := fw.Cfg.Clock.Elapsed()
	have, _, _ := fw.Cfg.Blobs.Progress(r.File.Root) // without a blob there is no progress
	if rv.moved == 0 || int(have) != rv.have {
		rv.moved, rv.have = now, int(have)
	}
	turn := stillFor * time.Duration(fw.Device[0]) / 256 // the first request serves all readers
	rv.due = now + stillFor + turn
	manifest, _ := content.ParseFile(r.File.Body) // it parsed when it was stored
	path := fw.pathToSender(r)
	fast := path.Known && !path.Packet && path.Airtime(manifest.Seal.Blob.Length) <= shortTransfer
	if !fast {
		rv.moved = now // a new contact gets the time to bring the file
	}
	if now-rv.moved < stillFor {
		return true, nil
	}
	err = fw.Request(ctx, r)
	if errors.Is(err, chat.ErrState) {
		return false, nil
	}
	return true, err
}

// pathToSender returns the path to the device that sent r. Its user's other devices do not have the file.
func (fw *FileWaits) pathToSender(r *history.Record) paths.Path {
	author := r.By()
	if r.Synced {
		author = fw.User
	}
	for _, d := range fw.Cfg.Roster.Devices(author) {
		if d.ID == r.From {
			return fw.Cfg.PathTo(fw.Cfg.ReaderAt(d))
		}
	}
	return paths.Path{}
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
				err = fw.EndHold(ctx, root)
			}
			if err != nil && !history.Quiet(err) {
				fw.Cfg.Log.Warn("chat: a requested picture is delayed", "err", err) // the next review tries again
			}
		})
	})
	return true
}

// EndHold records that requests no longer decide about a blob's schedule, in all rows that share it.
func (fw *FileWaits) EndHold(ctx context.Context, root blob.Root) error {
	for _, r := range fw.files.rowsOf(root) {
		if !r.File.Held {
			continue
		}
		r.File.Held = false
		if err := fw.hist.Save(ctx, r); err != nil {
			return err
		}
		fw.screens.Changed(r)
	}
	return nil
}
