package content

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// Limits of one RoomNews.
const (
	MaxRoomTips     = 16
	MaxRoomOps      = 256
	MaxRoomSigners  = 64
	MaxRoomRequests = 64
)

// RoomNews is the body of TypeRoom. It synchronises a room's log of signed membership
// operations between devices, and carries requests to join.
type RoomNews struct {
	Room format.ConversationID
	Ops  [][]byte // each an envelope.SignedOp, parents first
	// Signers are the certificate chains of issuers whose certificates the network no longer
	// distributes.
	Signers [][]byte
	// Tips are the hashes of the sender's newest operations. A reader that lacks one asks for it.
	Tips [][32]byte
	// Ask requests the operations that the sender lacks, judging by Tips.
	Ask bool
	// Knock is the token of the invite link with which the sender asks to join, or zero.
	Knock [24]byte `json:",omitzero"`
	// Requests lists pending requests to join, or their outcomes.
	Requests []RoomRequest `json:",omitzero"`
}

// A RoomRequest is a user's request to join a room.
type RoomRequest struct {
	User   identity.UserID `cbor:"1,keyasint"`
	Link   [8]byte         `cbor:"2,keyasint"` // the first bytes of the invite link's token
	At     uint64          `cbor:"3,keyasint"` // when the link's creator received the request, ms since 1970
	Answer RoomAnswer      `cbor:"4,keyasint,omitempty"`
}

// A RoomAnswer is the state of a RoomRequest.
type RoomAnswer uint8

// The answers.
const (
	RoomWaits     RoomAnswer = 0
	RoomRefused   RoomAnswer = 1
	RoomLinkEnded RoomAnswer = 2 // the link expired, was revoked, or was already used by this user
)

type wireRoomNews struct {
	Room    []byte   `cbor:"1,keyasint"`
	Ops     [][]byte `cbor:"2,keyasint,omitempty"`
	Signers [][]byte `cbor:"3,keyasint,omitempty"`
	Tips    []byte   `cbor:"4,keyasint,omitempty"`
	Ask     bool     `cbor:"5,keyasint,omitempty"`

	Knock    [24]byte      `cbor:"6,keyasint,omitzero"`
	Requests []RoomRequest `cbor:"7,keyasint,omitempty"`
}

const tipSize = 32

func (w wireRoomNews) withinLimits() bool {
	return len(w.Ops) <= MaxRoomOps && len(w.Signers) <= MaxRoomSigners && len(w.Tips) <= MaxRoomTips*tipSize && len(w.Requests) <= MaxRoomRequests
}

// Encode makes the body.
func (n RoomNews) Encode() ([]byte, error) {
	w := wireRoomNews{Room: n.Room[:], Ops: n.Ops, Signers: n.Signers, Ask: n.Ask, Knock: n.Knock, Requests: n.Requests}
	for _, h := range n.Tips {
		w.Tips = append(w.Tips, h[:]...)
	}
	if !w.withinLimits() {
		return nil, fmt.Errorf("envelope: encode news of a room: %w", format.ErrTooLarge)
	}
	return identity.Marshal(w)
}

// ParseRoomNews reads the body of TypeRoom. Operations and chains are not checked.
func ParseRoomNews(body []byte) (n RoomNews, err error) {
	var w wireRoomNews
	if identity.UnmarshalOpen(body, &w) != nil || len(w.Room) != len(n.Room) || len(w.Tips)%tipSize != 0 || !w.withinLimits() {
		return n, malformed("news of a room")
	}
	n = RoomNews{Room: format.ConversationID(w.Room), Ask: w.Ask, Ops: append(n.Ops, w.Ops...), Signers: append(n.Signers, w.Signers...)}
	n.Knock = w.Knock
	n.Requests = append(n.Requests, w.Requests...)
	for h := range slices.Chunk(w.Tips, tipSize) {
		n.Tips = append(n.Tips, [32]byte(h))
	}
	return n, nil
}
