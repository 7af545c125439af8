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

// A policy can keep its members' tracks for longer than their positions live. Such a track is
// called a way. It is stored apart from the messages, as one value per hour. A value is the ID
// of a key in the vault (the user's key store), followed by a trackHour encrypted under that
// key, so each hour can be erased separately.

// minPointSeconds is the minimum time between two kept points, so that an hour's points fit in
// a Trail.
const minPointSeconds = 20

// A Way identifies the kept track of one device in one conversation.
type Way struct {
	Who    identity.UserID           `cbor:"1,keyasint"`
	Device identity.DeviceID         `cbor:"2,keyasint"`
	Track  uint8                     `cbor:"3,keyasint,omitempty"`
	In     [16]byte                  `cbor:"4,keyasint"`
	Kind   identity.ConversationKind `cbor:"5,keyasint,omitempty"`
}

// To returns the conversation in which the track was shared. For the user's own track it is the
// conversation with oneself.
func (w Way) To() identity.Conversation { return identity.Conversation{Kind: w.Kind, ID: w.In} }

// A trackHour is one hour of a kept track, oldest point first. It reuses Step: Before is the
// time of the fix in Unix seconds, and Sooner is the send time in seconds of Clock.Elapsed.
type trackHour struct {
	Way    Way   `cbor:"1,keyasint"`
	Run    int64 `cbor:"2,keyasint"` // start of the program run that wrote it, to account for later downtime; see Nap
	Points Trail `cbor:"3,keyasint"`
}

// WayOf returns the track that a live position belongs to.
func (h *History) WayOf(r *Record) Way {
	w := Way{Who: r.By(), Device: r.From, Track: content.ParseUnit(r.Unit).Track, In: r.In, Kind: r.Kind}
	// The user's own positions form one track, however many conversations they are shared in.
	if r.Out {
		w.Who = h.User
		w.In = h.User
		w.Kind = identity.Direct
	}
	return w
}

// KeepWay adds a new live position to its kept track, if the author's policy keeps tracks.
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
	var s trackHour
	if err == nil {
		s, err = h.openTrackHour(at, value)
	}
	var id chat.MessageID
	switch {
	case err == nil:
		id = chat.MessageID(value)
	case errors.Is(NotFound(err), chat.ErrNotFound):
		id, s = NewID(), trackHour{Way: w, Run: run}
		h.Fresh[id] = NewKey()
	default:
		t.AddErr(nil, err)
		return
	}
	points, p := s.Points.Steps(), stepAt(l)
	p.Before, p.Sooner = min(int64(l.Time)+r.arrivalSkewMS(), h.NowMS())/1000, r.Ends-r.TTL
	if n := len(points); n == chat.MaxTrackPoints || n > 0 && max(p.Before-points[n-1].Before, points[n-1].Before-p.Before) < minPointSeconds {
		return
	}
	s.Points = trailOf(append(points, p))
	t.AddErr(h.sealTrackHour(at, id, s))
}

func (h *History) sealTrackHour(at string, id chat.MessageID, s trackHour) (chat.Op, error) {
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

func (h *History) openTrackHour(at string, value []byte) (s trackHour, err error) {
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
		return trackHour{}, ErrUnreadable
	}
	return s, nil
}

// eachTrackHour calls the function for every stored hour, with the points that policy still
// keeps. An unreadable hour has none.
func (h *History) eachTrackHour(ctx context.Context, do func(at string, value []byte, w Way, kept []Step)) error {
	naps, err := h.Naps.After(0)
	if err != nil {
		return err
	}
	for p, err := range h.Cfg.Store.List(BucketChat, h.Key(kindWay)) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return fmt.Errorf("chat: read tracks: %w", err)
		}
		s, err := h.openTrackHour(p.Key, p.Value)
		if err != nil && !errors.Is(NotFound(err), chat.ErrNotFound) {
			return err
		}
		keep := h.Cfg.Policies.Policy(s.Way.Who).KeepTracks
		over := h.Elapsed() + Lacking(naps, Uint64Bytes(uint64(s.Run))) - int64(keep/time.Second)
		do(p.Key, p.Value, s.Way, slices.DeleteFunc(s.Points.Steps(), func(p Step) bool { return keep == 0 || p.Sooner <= over }))
	}
	return nil
}

// Ways returns the kept tracks within the given period, oldest point first. A zero time is no
// limit. A track with more than chat.MaxKeptPoints is thinned evenly.
func (h *History) Ways(ctx context.Context, since, until time.Time) (map[Way][]chat.TrackPoint, error) {
	type part struct {
		first  int64
		points Trail // encoded, because that takes a sixth of the memory of a []Step
	}
	parts, counts := map[Way][]part{}, map[Way]int{}
	err := h.eachTrackHour(ctx, func(_ string, _ []byte, w Way, kept []Step) {
		kept = slices.DeleteFunc(kept, func(p Step) bool { return p.Before < since.Unix() || !until.IsZero() && p.Before > until.Unix() })
		if len(kept) > 0 {
			parts[w] = append(parts[w], part{kept[0].Before, trailOf(kept)})
			counts[w] += len(kept)
		}
	})
	out := make(map[Way][]chat.TrackPoint, len(parts))
	for w, list := range parts {
		slices.SortFunc(list, func(a, b part) int { return cmp.Compare(a.first, b.first) })
		left, every := counts[w], (counts[w]+chat.MaxKeptPoints-1)/chat.MaxKeptPoints
		var points []chat.TrackPoint
		for _, part := range list {
			for _, p := range part.points.Steps() {
				left--
				// Counting down to zero ensures that the newest point is kept.
				if left%every == 0 {
					points = append(points, p.Point(time.Unix(p.Before, 0)))
				}
			}
		}
		slices.SortStableFunc(points, func(a, b chat.TrackPoint) int { return a.Time.Compare(b.Time) })
		out[w] = points
	}
	return out, err
}

// Point returns the step's position as a track point at the given time.
func (s Step) Point(at time.Time) chat.TrackPoint {
	const perDegree = 1 / StepDegrees
	return chat.TrackPoint{Lat: float64(s.Lat) / perDegree, Lon: float64(s.Lon) / perDegree, Time: at}
}

// A waySweep says when SweepWays is due.
type waySweep struct {
	next    int64 // s of Elapsed
	changed <-chan struct{}
}

// SweepWays erases the hours of tracks in which policy keeps no point. It runs once an hour and
// after a policy change, but not while the policies are lost to disk damage.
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
	err := h.eachTrackHour(ctx, func(at string, value []byte, _ Way, kept []Step) {
		if len(kept) > 0 {
			return
		}
		t.Add(chat.DeleteKV{Bucket: BucketChat, Key: at})
		if len(value) >= len(chat.MessageID{}) {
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
