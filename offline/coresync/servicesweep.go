package coresync

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
)

// Deleting what was delivered, recalled or replaced, or has expired.

const (
	sweepEvery = 2 * time.Second
	sweepBatch = 1024
	sweepWork  = 64               // deletions at once
	fileGrace  = 10 * time.Minute // for chunks under way, and for another bundle that names the file
)

func (d *MailboxService) sweep(ctx context.Context) {
	for wait := sweepEvery; pause(ctx, context.Background(), wait); {
		wait = sweepEvery
		st, err := d.stream(ctx, streamBox)
		if err != nil {
			continue
		}
		d.index.expire(st.CachedInfo().TimeStamp)
		dead := d.index.takeDead(sweepBatch)
		g, round := errgroup.WithContext(ctx)
		g.SetLimit(sweepWork)
		for _, e := range dead {
			g.Go(func() error {
				err := d.delete(round, st, e)
				if err != nil {
					d.index.addDead(e)
				}
				return err
			})
		}
		if err := g.Wait(); err != nil && ctx.Err() == nil {
			d.log.Warn("cannot delete finished messages; retrying", "err", err)
		} else if len(dead) == sweepBatch {
			wait = 0
		}
	}
}

// delete removes a message, after checking that its number still means that message.
func (d *MailboxService) delete(ctx context.Context, st jetstream.Stream, e *indexed) error {
	denied, replaced := st.CachedInfo().Config.DenyDelete, d.index.replacedBy(e)
	if denied && replaced == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	p, found, err := d.load(ctx, e)
	if !found {
		return err
	}
	if replaced != nil { // earlier releases know no series; without the record their copy expires
		p.addAge(st.CachedInfo().TimeStamp.Sub(time.Unix(0, e.at.stored)))
		r := bundle.NewPurgeRecord(*p.Bundle, *replaced)
		_, _ = d.publish(ctx, purgeSubject(r), r.Append(nil), nil)
	}
	if denied {
		return nil
	}
	if err := st.DeleteMsg(ctx, e.at.seq); err != nil {
		if _, found, again := d.load(ctx, e); found || again != nil { // else another instance was quicker
			return err
		}
	}
	return nil
}

// load reads an indexed message from the stream's leader. It makes the request itself,
// because the library fails on a message with malformed headers.
func (d *MailboxService) load(ctx context.Context, e *indexed) (p Parcel, found bool, err error) {
	type stored struct {
		Subject string
		Data    []byte
	}
	m, err := retryUntilAnswered(ctx, func(ctx context.Context) (stored, error) {
		var a struct {
			Message stored
			Error   *jetstream.APIError
		}
		reply, err := d.js.Conn().RequestWithContext(ctx, "$JS.API.STREAM.MSG.GET."+streamBox, fmt.Appendf(nil, `{"seq":%d}`, e.at.seq))
		if err == nil {
			err = json.Unmarshal(reply.Data, &a)
		}
		if a.Error != nil && a.Error.ErrorCode != jetstream.JSErrCodeMessageNotFound {
			err = a.Error
		}
		return a.Message, err
	})
	if err != nil {
		return p, false, err
	}
	p, err = openParcel(m.Subject, m.Data)
	return p, err == nil && e.itemKey == itemKey{p.ID, p.Purge != nil}, nil
}

// sweepFiles deletes the chunks of files that no live bundle names. The bundle goes last,
// so that a restart in between finds the file again.
func (d *MailboxService) sweepFiles(ctx context.Context) {
	var e *indexed
	for pause(ctx, context.Background(), sweepEvery) {
		for d.current.Load() {
			if e == nil {
				e = d.index.takeDeadFile(d.fileGrace)
			}
			if e == nil {
				break
			}
			if err := d.deleteFile(ctx, *e.file); err != nil {
				d.log.Warn("cannot delete a finished file; retrying", "err", err)
				break
			}
			d.index.addDead(e)
			e = nil
		}
	}
}

// deleteFile deletes chunks before pieces: a chunk's subject says that its pieces are there.
func (d *MailboxService) deleteFile(ctx context.Context, file blob.Descriptor) error {
	st, err := d.stream(ctx, streamFiles)
	if err != nil || st.CachedInfo().Config.DenyPurge {
		return err
	}
	stored, err := listChunks(ctx, st, file.Root)
	if err != nil {
		return err
	}
	piecesOf := func(number int) string { return fmt.Sprintf("or.f.*.%s-%d.*", file.Root, number) }
	patterns := []string{fmt.Sprintf("or.f.*.%s.*", file.Root)}
	for _, c := range stored {
		if c.number >= spareStride {
			patterns = append(patterns, piecesOf(c.number))
		}
	}
	for index := range file.Geometry().Groups() {
		patterns = append(patterns, piecesOf(index))
	}
	for _, subjects := range patterns {
		if d.index.needsFile(file.Root) {
			break
		}
		info, err := st.Info(ctx, jetstream.WithSubjectFilter(subjects))
		if err == nil && len(info.State.Subjects) > 0 {
			err = st.Purge(ctx, jetstream.WithPurgeSubject(subjects))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
