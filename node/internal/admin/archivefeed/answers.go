package archivefeed

import (
	"context"
	"errors"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/base/backoff"
)

// repeats spaces the requests for a list that stays incomplete. The first pause is long, because
// the copies may be crossing a slow radio.
var repeats = backoff.Exponential{Min: 10 * time.Minute, Max: day}

// A lastRequest is the last request for a list in this session. It is zero before the first.
type lastRequest struct {
	id       bundle.ID
	at       time.Duration
	count    int
	unopened bitmap
}

// due reports whether to ask again. A message that has turned out to need a key does not wait for the pause.
func (r lastRequest) due(now time.Duration, unopened []int) bool {
	for _, i := range unopened {
		if !r.unopened.has(i) {
			return true
		}
	}
	return now-r.at >= repeats.After(r.count)
}

// openSealed is openCopies for a note under a prekey. One that does not open is dropped, and its
// list asks again.
func (w *waitingNote) openSealed(ctx context.Context, inbox Inbox, carrier bundle.Bundle, sealed []byte) (done bool, err error) {
	plain, err := inbox.OpenWithPrekey(sealed)
	if err != nil && !errors.Is(err, envelope.ErrNoPrekey) {
		return false, err
	}
	n, err := parseNote(plain)
	if err != nil || n.Keyed == nil {
		return true, nil
	}
	return w.openCopies(ctx, inbox, carrier, *n.Keyed)
}

// openCopies reports whether the archive has dealt with all copies of a note. Their keys may be absent.
func (w *waitingNote) openCopies(ctx context.Context, inbox Inbox, carrier bundle.Bundle, c keyedCopies) (done bool, err error) {
	described, err := inbox.Describe(c.Descriptions)
	if err != nil {
		return false, err
	}
	var messages []bundle.Bundle
	var ids []chat.CopyID
	keys := map[bundle.ID][]byte{}
	for i, encoded := range c.Copies {
		b, err := bundle.Parse(encoded)
		if err != nil {
			continue // its list stays incomplete
		}
		b.Hop = b.Hop.Older(carrier.Hop.AgeDuration())
		id := b.ID()
		messages = append(messages, b)
		ids = append(ids, chat.CopyID(id[:]))
		if i < len(c.Keys) {
			keys[id] = c.Keys[i]
		}
	}
	if err := inbox.OpenWithKeys(ctx, carrier.ID(), messages, keys); err != nil {
		return false, err
	}
	states, err := inbox.States(ids)
	w.unopened = nil
	for i, state := range states {
		if state == chat.CopyAbsent {
			w.unopened = append(w.unopened, ids[i])
		}
	}
	return described && len(w.unopened) == 0, err
}

// lacking returns the indexes of a list's messages that are not complete here, and of those among
// them that have arrived and did not open.
func (a *account) lacking(p *peer, l *list) (missing, unopened []int, err error) {
	ids := l.ids()
	states, err := a.inbox.States(ids)
	arrived := map[chat.CopyID]bool{}
	for _, w := range a.waiting {
		if w.peer == p {
			for _, id := range w.unopened {
				arrived[id] = true
			}
		}
	}
	for i, state := range states {
		if state != chat.CopyTaken {
			missing = append(missing, i)
		}
		if waits := state == chat.CopyAbsent && arrived[ids[i]]; waits || state == chat.CopyUnreadable {
			unopened = append(unopened, i)
		}
	}
	return missing, unopened, err
}

// checkList requests what the archive lacks of a list, and reports whether that is nothing.
func (rc *receiver) checkList(ctx context.Context, now time.Duration, a *account, w *waitingNote, b bundle.Bundle, l *list) (bool, error) {
	if err := rc.noteExpired(ctx, a, w.peer, l); err != nil {
		return false, err
	}
	missing, unopened, err := a.lacking(w.peer, l)
	if err != nil {
		return false, err
	}
	w.absent = len(missing)
	if len(missing) == 0 {
		return true, rc.prove(ctx, a, w.peer, l, b.Hop.AgeDuration())
	}
	if now-w.since < settle || rc.mailbox.holds(w.asked.id) || !w.asked.due(now, unopened) {
		return false, nil
	}
	r := request{List: w.id, Missing: bitmapOf(missing), Unopened: bitmapOf(unopened)}
	ask, err := w.keys.toNode.seal(note{Request: &r}, rc.d.MaxLife)
	if err != nil {
		return false, err
	}
	if err := rc.mailbox.submit(ctx, ask, []identity.NodeID{w.peer.node}); err != nil {
		return false, err
	}
	w.asked = lastRequest{id: ask.ID(), at: now, count: w.asked.count + 1, unopened: r.Unopened}
	return false, nil
}
