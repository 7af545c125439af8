package delivery

import (
	"context"
	"errors"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// OpenWithSpareKeys archives those of the messages inside the bundle carrier that have a spare
// key and are not archived yet. A wrong key changes nothing, since any node can send one.
func (ib *inbox) OpenWithSpareKeys(ctx context.Context, carrier bundle.ID, messages []bundle.Bundle, keys map[bundle.ID]envelope.SpareKey) error {
	if len(keys) == 0 || !ib.arch.HasArchived() || ib.board.MayWrite() != nil {
		return nil
	}
	for batch := range slices.Chunk(messages, MaxBatch) {
		if ib.hist.Closed() {
			return chat.ErrLocked
		}
		o := &Opening{T: ib.hist.Begin(), epochs: true}
		for _, b := range batch {
			if key, ok := keys[b.ID()]; ok {
				ib.openSpare(ctx, o, carrier, b, key)
			}
		}
		o.done, o.purges = nil, nil // the agent does not hold these bundles
		if err := ib.Settle(ctx, o); err != nil {
			return err
		}
	}
	ib.FollowRooms(ctx)
	return nil
}

// openSpare adds one message to the batch o, and marks it if it opens.
func (ib *inbox) openSpare(ctx context.Context, o *Opening, carrier bundle.ID, b bundle.Bundle, key envelope.SpareKey) {
	ev := chat.Arrived{ID: b.ID(), Tag: b.Header.Tag, Kind: b.Header.Kind}
	if state, err := ib.queue.CopyState(chat.CopyID(ev.ID[:])); err != nil || state == chat.CopyTaken || state == chat.CopyAwaitsFile {
		return
	}
	judge := &ib.epochs.Standing
	judge.Bundle, judge.Start = carrier, b.Header.Kind == bundle.KindEpoch
	defer func() { judge.Bundle = bundle.ID{} }()
	take := ib.takeSpareMessage
	if b.Header.Kind == bundle.KindEpoch {
		take = ib.takeSpareReport
	}
	entries := len(o.entries)
	if take(ctx, o, ev, b, key) {
		ib.queue.markCopy(o.T, ev.ID, true, o.entries[entries:])
	}
}

func (ib *inbox) takeSpareMessage(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, key envelope.SpareKey) (taken bool) {
	m, err := ib.epochs.Ring.OpenSpare(key, b.Header.Raw(), b.Payload)
	if joint, ok := errors.AsType[*envelope.Joint](err); ok {
		done := len(o.done)
		ib.takeJoint(ctx, o, ev, b, joint)
		return len(o.done) > done
	}
	if err != nil {
		return false
	}
	m.Inner = content.Lengthen(m.Inner)
	if ib.oldKeys.holdsBack(o, m) {
		return false
	}
	err = ib.queue.takeArchive(ctx, o, ev, b, m)
	if err == nil || errors.Is(err, envelope.ErrMalformed) {
		return true
	}
	if !errors.Is(err, envelope.ErrUnsupported) && !errors.Is(err, rooms.ErrBehind) {
		o.T.Err = errors.Join(o.T.Err, err)
	}
	return false
}

func (ib *inbox) takeSpareReport(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, key envelope.SpareKey) (taken bool) {
	report, m, err := ib.epochs.Ring.OpenSpareReport(key, b.Header.Raw(), b.Payload)
	if err != nil || !ib.arch.Archives() {
		return false
	}
	m.Inner, err = ib.reportContent(report, m.User)
	return err == nil && ib.takeReport(ctx, o, ev, b, m) == nil
}
