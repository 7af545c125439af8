package deeplink

import (
	"context"
	"errors"
	"fmt"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
)

const (
	// kindTeam is the first element of a link for a team.
	kindTeam = 3
	// MaxTeam is how many people one link can be for: as text it fits a file of 64 KiB.
	MaxTeam = 100
)

// ErrIsTeam means that a team's link was given where one person's is wanted. To
// whoever knows no teams it is an ErrVersion.
var ErrIsTeam = fmt.Errorf("this link is for a team; use it with: outrider join --as NAME: %w", ErrVersion)

// A team's link is the join objects of its people, each signed by itself, with what
// they have in common written once.
type teamWire struct {
	_      struct{} `cbor:",toarray"`
	Kind   uint8
	Common joinWire
	Seats  []seatWire
}

type seatWire struct {
	_                      struct{} `cbor:",toarray"`
	User                   string
	Delegate, DelegateSeed []byte
	Signature              []byte
}

func (t teamWire) content(s seatWire) ([]byte, error) {
	w := t.Common
	w.User, w.Delegate, w.DelegateSeed = s.User, s.Delegate, s.DelegateSeed
	return identity.Marshal(w)
}

// SealTeam makes one frame of several join objects, which differ in user and delegate
// only: the rest is taken from the first.
func SealTeam(ctx context.Context, joins []Join, issuer identity.PrivateKey, password []byte, p kdf.Params) ([]byte, error) {
	if len(joins) == 0 || len(joins) > MaxTeam {
		return nil, fmt.Errorf("deeplink: a team of %d, not 1 to %d: %w", len(joins), MaxTeam, ErrTooLarge)
	}
	t := teamWire{Kind: kindTeam}
	for i, j := range joins {
		w, err := j.wire()
		if err != nil {
			return nil, err
		}
		s := seatWire{User: w.User, Delegate: w.Delegate, DelegateSeed: w.DelegateSeed}
		if i == 0 {
			t.Common = w
			t.Common.User, t.Common.Delegate, t.Common.DelegateSeed = "", []byte{}, []byte{}
		}
		content, err := t.content(s)
		if err != nil {
			return nil, err
		}
		signed := sign(content, issuer)
		s.Signature = signed[len(signed)-identity.SignatureSize:]
		t.Seats = append(t.Seats, s)
	}
	content, err := identity.Marshal(t)
	if err != nil {
		return nil, err
	}
	return Seal(ctx, content, issuer, password, p)
}

// A Seat is one person's part of a team's link.
type Seat struct {
	Name string
	// Frame is that person's own join link, under the password of the team's. It is
	// checked as every join link is when it is used, and not before.
	Frame []byte
}

// MayBeTeam reports whether a frame is too large to be one person's join link.
func MayBeTeam(frame []byte) bool { return len(frame) > MaxJoin && !IsUpdate(frame) }

// ErrNoTeam means that a frame has another content than a team's.
var ErrNoTeam = errors.New("this link is for one person, not for a team")

// Seats takes a team's link apart.
func (f Frame) Seats() (seats []Seat, err error) {
	var t teamWire
	if identity.Unmarshal(f.content, &t) != nil || t.Kind != kindTeam || len(t.Seats) == 0 || len(t.Seats) > MaxTeam {
		return nil, fmt.Errorf("deeplink: %w", ErrNoTeam)
	}
	for _, s := range t.Seats {
		content, err := t.content(s)
		if err != nil || len(content) > 2*MaxJoin {
			return nil, fmt.Errorf("deeplink: read team: %w", ErrDamaged)
		}
		signed := append(append(content, f.Issuer[:]...), s.Signature...)
		seats = append(seats, Seat{s.User, appendCheck(append(f.header[:headerSize:headerSize], identity.Seal(f.key, signed, f.header)...))})
	}
	return seats, nil
}
