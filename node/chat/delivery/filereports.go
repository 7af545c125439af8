package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

const (
	firstRepeat = time.Hour      // until a report is repeated; each pause is twice the last
	maxOffers   = 3              // of one file for a repair
	offerLife   = 24 * time.Hour // of the bundle that offers it

	maxEarlyReports = 64
)

// differs reports whether a change of a wait is worth a report.
func differs(a, b content.Wait) bool {
	return a.Cause != b.Cause || max(a.Bytes, b.Bytes)-min(a.Bytes, b.Bytes) > min(a.Bytes, b.Bytes)/4
}

// report tells the other end what holds a file here, if that has changed. While the wait
// lasts the report is repeated, because one that overtakes its file's message is kept only in memory.
func (fw *FileWaits) report(ctx context.Context, r *history.Record, wait content.Wait, rv *review) error {
	told := r.File.Told
	if differs(told.Wait, wait) {
		told.Pause = 0
	} else if wait.Cause == content.WaitNone || fw.Elapsed() < told.Next {
		return nil
	}
	if !fw.mayReport(r) {
		return nil
	}
	if _, err := fw.send(ctx, r, wait); errors.Is(err, epochs.ErrNoKeys) {
		return nil // nobody is there to be told
	} else if err != nil {
		return err
	}
	pause := max(2*told.Pause, int64(firstRepeat/time.Second))
	r.File.Told = history.ToldWait{Wait: wait, Next: fw.Elapsed() + pause, Pause: pause}
	rv.earliest = fw.Cfg.Clock.Elapsed() + reviewEvery
	return fw.hist.Save(ctx, r)
}

// mayReport is false where no receipt would be sent either. In a large room only the sender
// reports, because each report goes to every member, and a reader who has requested the file.
func (fw *FileWaits) mayReport(r *history.Record) bool {
	if r.Sealed == nil || fw.outbox.mayWrite() != nil {
		return false
	}
	if r.WrittenHere() {
		return true
	}
	info, _ := fw.epochs.Ring.Info(r.Sealed.Epoch)
	affordable := !info.Large || epochs.Few(len(info.Members)) || r.File.Requested && !r.File.Done
	return affordable && !r.Unverified && !fw.marks.Hides(r.To()) && fw.rules.Withheld(r) == ""
}

// send submits a report, in the epoch of the file's message if that is still in use.
func (fw *FileWaits) send(ctx context.Context, r *history.Record, wait content.Wait) (epochs.SealedBundle, error) {
	body, err := content.FileReport{Device: r.From, Sent: uint64(r.SentMS), Wait: wait}.Encode()
	if err != nil {
		return epochs.SealedBundle{}, err
	}
	epoch := r.Sealed.Epoch
	if _, held := fw.epochs.Ring.Info(epoch); !held || fw.epochs.Ring.Spent(epoch) {
		epoch, err = fw.epochs.EpochFor(ctx, r.To(), bundle.Routine)
		if err != nil {
			return epochs.SealedBundle{}, err
		}
	}
	return fw.epochs.SendControl(ctx, epoch, content.TypeReceipt, body, bundle.Routine, max(r.Left(fw.Elapsed()), time.Minute))
}

// take records the file report in a receipt, if it has one. The rows of its batch are stored by then.
func (fw *FileWaits) take(o *Opening, m *envelope.Opened) {
	report, _ := content.ParseFileReport(m.Inner.Body) // a bad report does not void its receipt
	if report == nil {
		return
	}
	heard := history.HeardWait{Device: m.Device, User: m.User, SentMS: m.Inner.Sent, Wait: report.Wait}
	o.T.Finally(func(ctx context.Context) {
		r, err := fw.hist.Known(report.Device, report.Sent)
		if err == nil && r != nil {
			err = fw.hear(ctx, r, heard)
		} else if err == nil && report.Device == m.Device {
			fw.early = append(fw.early[max(0, len(fw.early)+1-maxEarlyReports):], earlyReport{int64(report.Sent), heard})
		}
		if err != nil && !history.Quiet(err) {
			fw.Cfg.Log.Warn("chat: cannot record why a file waits", "err", err) // the report is repeated
		}
	})
}

// An earlyReport is a sender's report that has overtaken the message of its file.
type earlyReport struct {
	sentMS int64 // of that message
	history.HeardWait
}

// hearEarly applies the reports that arrived before a file's message.
func (fw *FileWaits) hearEarly(ctx context.Context, r *history.Record) (err error) {
	fw.early = slices.DeleteFunc(fw.early, func(e earlyReport) bool {
		if e.Device != r.From || e.sentMS != r.SentMS {
			return false
		}
		err = errors.Join(err, fw.hear(ctx, r, e.HeardWait))
		return true
	})
	return err
}

// heeds reports whether a report comes from the other end of a file's transfer, and could be true.
func heeds(r *history.Record, h history.HeardWait) bool {
	if r.WrittenHere() {
		return h.Wait.Cause != content.WaitLost && slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool { return d.ID == h.Device })
	}
	return h.Device == r.From && h.Wait.Cause != content.WaitClient && h.Wait.Cause != content.WaitRequested
}

func (fw *FileWaits) hear(ctx context.Context, r *history.Record, h history.HeardWait) error {
	if r.File == nil || r.Type != chat.TypeFile || !heeds(r, h) || !r.File.Hear(h) {
		return nil
	}
	repair := h.Wait.Cause == content.WaitDamaged && fw.outbox.canReseal(r) && r.HasAll(h.Device) && r.File.Offers < maxOffers
	if repair {
		r.File.Offers++
	}
	if err := fw.hist.Save(ctx, r); err != nil {
		return err
	}
	fw.files.followers.wake()
	fw.files.Changed(r.Msg)
	fw.screens.Changed(r)
	if repair && fw.mayReport(r) {
		return fw.offerAgain(ctx, r)
	}
	return nil
}

// offerAgain submits a new blob bundle for a delivered file, whose first one may be purged.
// The recipient's node then fetches the leaves that it has lost. The bundle takes its tag from
// a report, and differs from earlier ones by its lifetime.
func (fw *FileWaits) offerAgain(ctx context.Context, r *history.Record) error {
	report, err := fw.send(ctx, r, r.File.Told.Wait)
	if err != nil {
		return err
	}
	life := min(r.Left(fw.Elapsed()), offerLife) - time.Duration(r.File.Offers)*2*time.Minute
	offer, err := fw.outbox.blobBundle(r, bundle.Header{Tag: report.Bundle.Header.Tag, Precedence: r.Prec, Lifetime: life})
	if err != nil {
		return err
	}
	return fw.epochs.Hand(ctx, report.Rec.Epoch, offer.Bundle, fw.epochs.Readers(report.Rec.Epoch))
}

// NoteDownload tells the sender of a received file that a TAK client did not get it from this node,
// or that one has got it after such a failure.
func (fw *FileWaits) NoteDownload(ctx context.Context, r *history.Record, failed bool) error {
	if r.Out || r.Type != chat.TypeFile || r.File == nil || !r.File.Done || failed == (r.File.Told.Wait.Cause == content.WaitClient) {
		return nil
	}
	var wait content.Wait
	if failed {
		wait.Cause = content.WaitClient
	}
	return fw.report(ctx, r, wait, new(review))
}

// failedDownload returns the first report that a recipient's client did not get an own file.
func failedDownload(r *history.Record) chat.FileWait {
	for _, h := range r.File.Heard {
		if h.Wait.Cause == content.WaitClient {
			return chat.FileWait{Wait: h.Wait, User: h.User}
		}
	}
	return chat.FileWait{}
}
