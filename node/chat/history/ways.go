package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A policy can have the tracks of its members kept for longer than their positions live. Those
// points lie beside the rows, an hour of one track in one value: the id of a key in the
// vault, then a stretch sealed under that key. So each hour is shredded by itself.

// wayStep is the least time between two points, in seconds: an hour's fit into a Trail.
const wayStep = 20

// A Way names the track of one device in one conversation.
type Way struct {
	Who    identity.UserID           `cbor:"1,keyasint"`
	Device identity.DeviceID         `cbor:"2,keyasint"`
	Track  uint8                     `cbor:"3,keyasint,omitempty"`
	In     [16]byte                  `cbor:"4,keyasint"`
	Kind   identity.ConversationKind `cbor:"5,keyasint,omitempty"`
}

// To is where it was shared. For the user's own it is the conversation with the user.
func (w Way) To() identity.Conversation { return identity.Conversation{Kind: w.Kind, ID: w.In} }

// A stretch is an hour of a way, the oldest point first. In its steps Before is the time of
// the fix in seconds since 1970, and Sooner when it was sent, in seconds of Elapsed.
type stretch struct {
	Way    Way   `cbor:"1,keyasint"`
	Run    int64 `cbor:"2,keyasint"` // see Nap
	Points Trail `cbor:"3,keyasint"`
}

// WayOf returns that of a live position.
func (h *History) WayOf(r *Record) Way {
	w := Way{Who: r.By(), Device: r.From, Track: content.ParseUnit(r.Unit).Track, In: r.In, Kind: r.Kind}
	if r.Out { // one way, to how many it may go
		w.Who, w.In, w.Kind = h.User, h.User, identity.Direct
	}
	return w
}

// KeepWay adds a new live position to its way, if its author's policy says so.
func (h *History) KeepWay(t *Tx, r *Record) {
	w := h.WayOf(r)
	l, err := content.ParseLocation(r.Loc)
	if err != nil || r.Barred || r.Burn > 0 || h.Cfg.Policies.Policy(w.Who).KeepTracks == 0 {
		return
	}
	run := h.Naps.Began()
	name := h.Name(nameWay, w.Device[:], []byte{w.Track}, w.In[:], Uint64Bytes(uint64(run)), Uint64Bytes(uint64(h.Elapsed()/3600)))
	at := h.Key(kindWay, name[:])
	value, err := h.Cfg.Store.Get(BucketChat, at)
	var s stretch
	if err == nil {
		s, err = h.openStretch(at, value)
	}
	var id chat.MessageID
	switch {
	case err == nil:
		id = chat.MessageID(value)
	case errors.Is(NotFound(err), chat.ErrNotFound):
		id, s = NewID(), stretch{Way: w, Run: run}
		h.Fresh[id] = NewKey()
	default:
		t.AddErr(nil, err)
		return
	}
	points, p := s.Points.Steps(), stepAt(l)
	p.Before, p.Sooner = min(int64(l.Time), h.NowMS())/1000, r.Ends-r.TTL
	if n := len(points); n == chat.MaxTrackPoints || n > 0 && max(p.Before-points[n-1].Before, points[n-1].Before-p.Before) < wayStep {
		return
	}
	s.Points = trailOf(append(points, p))
	t.AddErr(h.sealStretch(at, id, s))
}

func (h *History) sealStretch(at string, id chat.MessageID, s stretch) (chat.Op, error) {
	key, err := h.RowKey(RowContent, id)
	if err != nil {
		return nil, err
	}
	b, err := identity.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("chat: encode a track: %w", err)
	}
	return chat.PutKV{Bucket: BucketChat, Key: at, Value: identity.AppendSeal(id[:], key, Pad(b), ValueAAD(at))}, nil
}

func (h *History) openStretch(at string, value []byte) (s stretch, err error) {
	const head = len(chat.MessageID{})
	if len(value) < head {
		return s, ErrUnreadable
	}
	key, err := h.RowKey(RowContent, chat.MessageID(value))
	if err != nil {
		return s, err
	}
	b, err := identity.Open(key, value[head:], ValueAAD(at))
	if err != nil || decodePadded(b, &s) != nil {
		return stretch{}, ErrUnreadable
	}
	return s, nil
}

// eachStretch goes through all values, each with the points that its policy keeps now. One
// that does not open has none.
func (h *History) eachStretch(ctx context.Context, do func(at string, value []byte, w Way, kept []Step)) error {
	naps, err := h.Naps.After(0)
	if err != nil {
		return err
	}
	for p, err := range h.Cfg.Store.List(BucketChat, h.Key(kindWay)) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return fmt.Errorf("chat: read tracks: %w", err)
		}
		s, err := h.openStretch(p.Key, p.Value)
		if err != nil && !errors.Is(NotFound(err), chat.ErrNotFound) {
			return err
		}
		keep := h.Cfg.Policies.Policy(s.Way.Who).KeepTracks
		over := h.Elapsed() + Lacking(naps, Uint64Bytes(uint64(s.Run))) - int64(keep/time.Second)
		do(p.Key, p.Value, s.Way, slices.DeleteFunc(s.Points.Steps(), func(p Step) bool { return keep == 0 || p.Sooner <= over }))
	}
	return nil
}

// Ways returns what is kept from since to until, the oldest point first. A zero time is no limit.
// A way of more than chat.MaxKeptPoints is thinned evenly.
func (h *History) Ways(ctx context.Context, since, until time.Time) (map[Way][]chat.TrackPoint, error) {
	type part struct {
		first  int64
		points Trail // a sixth of the size of steps
	}
	parts, counts := map[Way][]part{}, map[Way]int{}
	err := h.eachStretch(ctx, func(_ string, _ []byte, w Way, kept []Step) {
		kept = slices.DeleteFunc(kept, func(p Step) bool { return p.Before < since.Unix() || !until.IsZero() && p.Before > until.Unix() })
		if len(kept) > 0 {
			parts[w], counts[w] = append(parts[w], part{kept[0].Before, trailOf(kept)}), counts[w]+len(kept)
		}
	})
	out := make(map[Way][]chat.TrackPoint, len(parts))
	for w, list := range parts {
		slices.SortFunc(list, func(a, b part) int { return cmp.Compare(a.first, b.first) })
		left, every := counts[w], (counts[w]+chat.MaxKeptPoints-1)/chat.MaxKeptPoints
		var points []chat.TrackPoint
		for _, part := range list {
			for _, p := range part.points.Steps() {
				if left--; left%every == 0 { // the newest is among them
					points = append(points, p.Point(time.Unix(p.Before, 0)))
				}
			}
		}
		slices.SortStableFunc(points, func(a, b chat.TrackPoint) int { return a.Time.Compare(b.Time) })
		out[w] = points
	}
	return out, err
}

// Point is the place of a step, at a time.
func (s Step) Point(at time.Time) chat.TrackPoint {
	const perDegree = 1 / StepDegrees
	return chat.TrackPoint{Lat: float64(s.Lat) / perDegree, Lon: float64(s.Lon) / perDegree, Time: at}
}

// A waySweep says when SweepWays is due.
type waySweep struct {
	next    int64 // s of Elapsed
	changed <-chan struct{}
}

// SweepWays shreds the hours of which no policy keeps a point. It looks once an hour, and
// when a policy has changed; not while a damaged disk has lost the policies.
func (h *History) SweepWays(ctx context.Context) error {
	select {
	case <-h.ways.changed:
		h.ways.next = 0
	default:
	}
	if h.Elapsed() < h.ways.next || h.Cfg.Policies.Policy(h.User).NoLocation == chat.UnknownGroup {
		return nil
	}
	done, t := waySweep{h.Elapsed() + 3600, h.Cfg.Policies.Changed()}, h.Begin()
	err := h.eachStretch(ctx, func(at string, value []byte, _ Way, kept []Step) {
		if len(kept) > 0 {
			return
		}
		if t.Add(chat.DeleteKV{Bucket: BucketChat, Key: at}); len(value) >= len(chat.MessageID{}) {
			t.Err = errors.Join(t.Err, h.ShredLeft(t, chat.MessageID(value)))
		}
	})
	if err == nil {
		err = h.Commit(ctx, t)
	}
	if err == nil {
		h.ways = done
	}
	return err
}
