package epochs

import (
	"context"
	"errors"
	"maps"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// What opens a message must not wait behind it, and a header cannot be changed once it is out.
// So small prerequisites are urgent from the start. Wraps are too large for that: one that is
// still under way is sent again when an urgent message needs it, as a copy whose header differs
// in precedence alone.

// smallPrerequisite is the size of a body up to which its bundle is surely flooded.
const smallPrerequisite = 3400

// Prerequisite is the precedence of a step to a new epoch or a change of a room, which a
// message of precedence p needs now and any member's may need soon.
func Prerequisite(p bundle.Precedence, size int) bundle.Precedence {
	if size <= smallPrerequisite {
		return max(p, bundle.Immediate)
	}
	return max(p, bundle.Priority)
}

// raiseWithin is for how long a wrap may be waiting in a queue. Later its reader is away.
const raiseWithin = time.Hour

// A sentWrap is a wrap or an opening of ours that may be under way.
type sentWrap struct {
	epoch   envelope.EpochID
	readers []identity.NodeID
	at      int64 // s of Clock.Elapsed
	opening bool  // nobody purges it, so it is under way as long as a wrap of its epoch is
	raised  bundle.Precedence
	copies  []bundle.ID
}

// forgetSent drops the wraps that are too old to be raised.
func (ep *Epochs) forgetSent() {
	old := ep.Elapsed() - int64(raiseWithin/time.Second)
	maps.DeleteFunc(ep.sent, func(_ bundle.ID, w *sentWrap) bool { return w.at < old })
}

// RaiseWraps lifts the unconfirmed wraps that lead to an epoch to the precedence of a message in it.
func (ep *Epochs) RaiseWraps(ctx context.Context, e envelope.EpochID, p bundle.Precedence) {
	if p <= bundle.Priority || len(ep.sent) == 0 || ep.hist.Closed() {
		return
	}
	needed, waiting := map[envelope.EpochID]bool{}, map[envelope.EpochID]bool{}
	for _, id := range ep.Ring.Lineage(e) {
		needed[id] = true
	}
	for _, w := range ep.sent {
		waiting[w.epoch] = waiting[w.epoch] || !w.opening
	}
	for id, w := range ep.sent {
		if !needed[w.epoch] || !waiting[w.epoch] || w.raised >= p || len(ep.Wraps[id].Homes) > 0 {
			continue
		}
		if err := ep.raise(ctx, id, w, p); errors.Is(err, chat.ErrNotFound) {
			delete(ep.sent, id)
		} else if err != nil && !history.Quiet(err) {
			ep.Cfg.Log.Warn("chat: the keys of an urgent message keep their precedence", "err", err)
		}
	}
}

func (ep *Epochs) raise(ctx context.Context, id bundle.ID, w *sentWrap, p bundle.Precedence) error {
	b, err := ep.Cfg.Agent.Load(ctx, id)
	if err != nil || b.Header.Precedence >= p {
		return err
	}
	if b, err = withPrecedence(b, p); err != nil {
		return err
	}
	if err := ep.Hand(ctx, w.epoch, b, w.readers); err != nil {
		return err
	}
	w.raised = p
	w.copies = append(w.copies, b.ID())
	return nil
}

func withPrecedence(b bundle.Bundle, p bundle.Precedence) (_ bundle.Bundle, err error) {
	b.Header.Precedence = p
	b.Header, err = b.Header.Encode()
	return b, err
}

// WithdrawCopies purges the copies of a wrap that its reader has purged.
func (ep *Epochs) WithdrawCopies(ctx context.Context, ev chat.Purged) {
	w := ep.sent[ev.ID]
	if w == nil {
		return
	}
	delete(ep.sent, ev.ID)
	for _, id := range w.copies {
		if b, err := ep.Cfg.Agent.Load(ctx, id); err == nil {
			_ = ep.hist.Writer.Purge(ctx, bundle.NewPurgeRecord(b, ev.Key)) // else its lifetime ends it
		}
	}
}

// OpenWrap opens a wrap or an opening, or a copy of one at a higher precedence. sealed is the
// bundle as its issuer first sent it.
func (ep *Epochs) OpenWrap(b bundle.Bundle) (info envelope.EpochInfo, sealed bundle.Bundle, err error) {
	for {
		info, err = ep.Ring.OpenEpoch(b.Header.Tag, b.Header.Raw(), b.Payload)
		if !errors.Is(err, envelope.ErrForged) || errors.Is(err, envelope.ErrWrongSecret) || b.Header.Precedence == bundle.Routine {
			return info, b, err
		}
		lower, failed := withPrecedence(b, b.Header.Precedence-1)
		if failed != nil {
			return info, b, err
		}
		b = lower
	}
}
