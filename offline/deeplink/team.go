package deeplink

import (
	"context"
	"errors"
	"fmt"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
)

const (
	// kindTeam is the first element of a team link's content.
	kindTeam = 3
	// MaxTeam is the most people in one team link, so that its text fits a file of 64 KiB.
	MaxTeam = 100
)

// ErrIsTeam means that a team link was given where one person's link is expected. It wraps
// ErrVersion, for callers that do not know team links.
var ErrIsTeam = fmt.Errorf("this link is for a team; use it with: outrider join --as NAME: %w", ErrVersion)

// teamWire is the content of a team link, one link with which several people join a network. It
// holds a separately signed join object for each person, with the common fields stored once.
type teamWire struct {
	_      struct{} `cbor:",toarray"`
	Kind   uint8
	Common joinWire
	Seats  []seatWire
}

// seatWire holds the fields of one person's join object that differ from the common ones.
type seatWire struct {
	_                      struct{} `cbor:",toarray"`
	User                   string
	Delegate, DelegateSeed []byte
	Signature              []byte
}

// content returns the encoded join object of one person, as it is signed.
func (t teamWire) content(s seatWire) ([]byte, error) {
	w := t.Common
	w.User = s.User
	w.Delegate = s.Delegate
	w.DelegateSeed = s.DelegateSeed
	return identity.Marshal(w)
}

// SealTeam makes the encrypted frame (the binary content) of a team link from several join
// objects. The objects may differ only in user and delegate; the other fields are taken from
// the first object.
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
			t.Common.User = ""
			t.Common.Delegate = []byte{}
			t.Common.DelegateSeed = []byte{}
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

// A Seat is one person's part of a team link.
type Seat struct {
	Name string
	// Frame is that person's own join link, under the team link's password. It is not verified
	// until it is used, like any join link.
	Frame []byte
}

// MayBeTeam reports whether a frame is too large to be one person's join link.
func MayBeTeam(frame []byte) bool { return len(frame) > MaxJoin && !IsUpdate(frame) }

// ErrNoTeam means that a frame is not a team link.
var ErrNoTeam = errors.New("this link is for one person, not for a team")

// Seats splits a team link into its members' join links.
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
