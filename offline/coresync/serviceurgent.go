package coresync

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"outrider/mesh/bundle"
)

// Room for FLASH in a full core. The stream of mail grows for each such message
// alone, by up to a hundredth of what the operator gave it, and shrinks again when
// older mail has gone.

const (
	metaRoom     = "outrider-room" // bytes that the operator gave the stream
	urgentShare  = 100             // what FLASH may take beyond it: a hundredth...
	urgentLeast  = 16 << 20        // ...or this
	urgentRecord = 1 << 10         // what the servers count besides a message's bytes, at most
	urgentTries  = 20              // others may be quicker to take the room
	urgentPause  = 50 * time.Millisecond
)

func roomOf(c jetstream.StreamConfig) int64 {
	if n, err := strconv.ParseInt(c.Metadata[metaRoom], 10, 64); err == nil {
		return n
	}
	return c.MaxBytes
}

func resized(c jetstream.StreamConfig, most, room int64) jetstream.StreamConfig {
	c.MaxBytes, c.Metadata = most, maps.Clone(c.Metadata)
	if c.Metadata == nil {
		c.Metadata = map[string]string{}
	}
	c.Metadata[metaRoom] = strconv.FormatInt(room, 10)
	return c
}

// urgent stores a FLASH message, an urgent control object, or a purge record in place of its
// bundle: otherwise a full core could never delete. It is absent when there is no room for it either.
func (d *MailboxService) urgent(ctx context.Context, q question) (answer, error) {
	subject, _, _, err := unpackName(q.Name)
	if err != nil {
		return answer{}, err
	}
	p, err := openParcel(subject, q.Data)
	it := Item{Bundle: p.Bundle, Purge: p.Purge, Urgent: true}
	flash := it.Precedence() == bundle.Flash
	if err != nil || !flash && p.Purge == nil {
		return answer{Verdict: verdictForged}, nil
	}
	if !flash {
		if err := d.makeRoom(ctx, p.ID); err != nil {
			return answer{}, err
		}
	}
	for range urgentTries {
		present, err := d.publish(ctx, subject, q.Data, boxHeader(q.Origin, it.urgentControl()))
		switch {
		case present:
			m, damaged, err := d.readBack(ctx, streamBox, subject)
			if err != nil || damaged {
				return missing(damaged), err
			}
			if m != nil {
				if _, err := openParcel(subject, m.Data); err != nil {
					return answer{Verdict: verdictForged}, nil
				}
				return answer{}, nil
			}
		case err == nil:
			return answer{}, nil
		case !errors.Is(err, ErrFull):
			return answer{}, err
		case !flash:
			return answer{Verdict: verdictAbsent}, nil
		default:
			if more, err := d.moreRoom(ctx, len(q.Data)); !more {
				return answer{Verdict: verdictAbsent}, err
			}
		}
		pause(ctx, context.Background(), urgentPause)
	}
	return answer{Verdict: verdictAbsent}, nil
}

// makeRoom deletes a bundle whose purge record is about to be stored.
func (d *MailboxService) makeRoom(ctx context.Context, id bundle.ID) error {
	e := d.index.find(itemKey{id: id})
	if e == nil || !e.purgeable || e.file != nil {
		return nil
	}
	st, err := d.stream(ctx, streamBox)
	if err != nil {
		return err
	}
	return d.delete(ctx, st, e)
}

// moreRoom lets the stream of mail grow by one message.
func (d *MailboxService) moreRoom(ctx context.Context, size int) (more bool, err error) {
	st, err := d.stream(ctx, streamBox)
	if err != nil {
		return false, err
	}
	c := st.CachedInfo().Config
	room := roomOf(c)
	most := max(c.MaxBytes, int64(st.CachedInfo().State.Bytes)) + int64(size) + urgentRecord
	if most > room+max(room/urgentShare, urgentLeast) {
		return false, nil
	}
	_, err = d.js.UpdateStream(ctx, resized(c, most, room))
	return err == nil, err
}

// shrink takes back what FLASH has needed, once older mail has gone.
func (d *MailboxService) shrink(ctx context.Context, st *jetstream.StreamInfo) error {
	room := roomOf(st.Config)
	if st.Config.MaxBytes <= room || st.State.Bytes > uint64(room) {
		return nil
	}
	_, err := d.js.UpdateStream(ctx, resized(st.Config, room, room))
	return err
}
