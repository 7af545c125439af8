package apitest

import (
	"context"
	"math"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/live"
	"outrider/node/position"
)

// PositionState is what a Position answers with, and what it was told.
type PositionState struct {
	Own    live.OwnPosition
	Shares []Share
	Moves  []position.Fix // reported by the user's devices
}

// A Share is a live share with the duration that was asked for.
type Share struct {
	chat.LiveShare
	Span time.Duration
}

// A Position implements api.Position, for one user.
type Position struct {
	guarded[PositionState]
	now     func() time.Time
	partner func(identity.Conversation) (chat.Person, error)
}

// NewPosition returns a receiver in the given state. partner is usually User.Partner.
func NewPosition(own live.OwnPosition, now func() time.Time, partner func(identity.Conversation) (chat.Person, error)) *Position {
	return &Position{guarded[PositionState]{state: PositionState{Own: own}}, now, partner}
}

// Fixed is a position of which only the place and its accuracy are known.
func Fixed(lat, lon, accuracyM float64, at time.Time) live.OwnPosition {
	return live.OwnPosition{State: position.Fixed, Age: 3 * time.Second, At: at, Fix: &position.Fix{
		Lat: lat, Lon: lon, AccuracyM: accuracyM, AltitudeM: math.NaN(), CourseDeg: math.NaN(), SpeedMS: math.NaN(),
	}}
}

func (p *Position) Own() live.OwnPosition { return p.State().Own }

func (p *Position) Here() (chat.Location, bool) {
	own := p.Own()
	if own.Fix == nil {
		return chat.Location{}, false
	}
	return chat.Location{Lat: own.Fix.Lat, Lon: own.Fix.Lon, AccuracyM: uint32(math.Ceil(own.Fix.AccuracyM)), Fix: &chat.Fix{At: own.At, Holds: time.Minute}}, true
}

func (p *Position) ShareLive(_ context.Context, _ identity.UserID, d chat.LiveDraft) (l chat.LiveShare, err error) {
	if p.Own().State == position.Off && d.Source == chat.LiveReceiver {
		return l, apierr.ErrNoReceiver
	}
	l = chat.LiveShare{In: d.To, Until: p.now().Add(d.Span), Every: d.Every, Source: d.Source, Place: d.Place}
	if l.To, err = p.partner(d.To); err == nil {
		p.Edit(func(s *PositionState) {
			s.Shares = append(filter(s.Shares, func(o Share) bool { return o.In != l.In }), Share{l, d.Span})
		})
	}
	return l, err
}

func (p *Position) Moved(_ identity.UserID, f position.Fix) error {
	p.Edit(func(s *PositionState) { s.Moves = append(s.Moves, f) })
	return nil
}

func (p *Position) LiveShares(context.Context, identity.UserID) (all []chat.LiveShare, _ error) {
	for _, s := range p.State().Shares {
		all = append(all, s.LiveShare)
	}
	return all, nil
}

func (p *Position) StopLive(_ context.Context, _ identity.UserID, to identity.Conversation) (n int, err error) {
	p.Edit(func(s *PositionState) {
		rest := filter(s.Shares, func(o Share) bool { return !to.IsZero() && o.In != to })
		n, s.Shares = len(s.Shares)-len(rest), rest
	})
	if n == 0 && !to.IsZero() {
		err = chat.ErrNotFound
	}
	return n, err
}
