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

// This file lets a full core accept FLASH messages, the highest precedence. For each such
// message, the mailbox service raises the size limit of the mail stream by just the message's
// size. The raises together must stay within a reserve. The service restores the limit once
// older mail is gone.

const (
	metaRoom       = "outrider-room" // stream metadata key of the limit that the operator configured, in bytes
	reserveDivisor = 100             // the reserve is the configured limit divided by this
	minReserve     = 16 << 20        // but at least this many bytes
	recordOverhead = 1 << 10         // upper bound of the servers' overhead for one message, in bytes
	urgentTries    = 20              // attempts to store, because another upload may take the new space first
	urgentPause    = 50 * time.Millisecond
)

// configuredLimit returns the size limit that the operator gave a stream, without the reserve.
func configuredLimit(c jetstream.StreamConfig) int64 {
	if n, err := strconv.ParseInt(c.Metadata[metaRoom], 10, 64); err == nil {
		return n
	}
	return c.MaxBytes
}

// resized returns c with limit as its size limit. It records the last argument in the metadata,
// as the limit that the operator set.
func resized(c jetstream.StreamConfig, limit, configured int64) jetstream.StreamConfig {
	c.MaxBytes, c.Metadata = limit, maps.Clone(c.Metadata)
	if c.Metadata == nil {
		c.Metadata = map[string]string{}
	}
	c.Metadata[metaRoom] = strconv.FormatInt(configured, 10)
	return c
}

// urgent handles askUrgent. It stores a FLASH message or an urgent control object (such as a
// revocation) in the reserve. It also accepts a purge record, the proof that a bundle may be
// deleted, and stores that in the space of the deleted bundle. Otherwise a full core could
// never delete. It answers verdictAbsent if there is still no space.
func (d *MailboxService) urgent(ctx context.Context, node string, q question) (answer, error) {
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
	if d.overQuota(node, urgentQuotas) {
		return answer{Verdict: verdictAbsent}, nil
	}
	if !flash {
		if err := d.makeRoom(ctx, p.ID); err != nil {
			return answer{}, err
		}
	}
	for range urgentTries {
		present, err := d.publish(ctx, subject, q.Data, d.charged(boxHeader(q.Origin, it.urgentControl()), node, subject))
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
			if more, err := d.growForFlash(ctx, len(q.Data)); !more {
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

// growForFlash raises the mail stream's limit by one message of size bytes. It returns false if
// the reserve is used up.
func (d *MailboxService) growForFlash(ctx context.Context, size int) (grown bool, err error) {
	st, err := d.stream(ctx, streamBox)
	if err != nil {
		return false, err
	}
	c := st.CachedInfo().Config
	configured := configuredLimit(c)
	limit := max(c.MaxBytes, int64(st.CachedInfo().State.Bytes)) + int64(size) + recordOverhead
	if limit > configured+max(configured/reserveDivisor, minReserve) {
		return false, nil
	}
	_, err = d.js.UpdateStream(ctx, resized(c, limit, configured))
	return err == nil, err
}

// shrink restores the configured limit once the stream's content fits it again.
func (d *MailboxService) shrink(ctx context.Context, st *jetstream.StreamInfo) error {
	configured := configuredLimit(st.Config)
	if st.Config.MaxBytes <= configured || st.State.Bytes > uint64(configured) {
		return nil
	}
	_, err := d.js.UpdateStream(ctx, resized(st.Config, configured, configured))
	return err
}
