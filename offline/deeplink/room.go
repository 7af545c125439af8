package deeplink

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"outrider/mesh/identity"
	"outrider/mesh/lazyregexp"
)

// RoomScheme begins every link about a group or room. These links are not encrypted, because
// none admits anybody by itself.
const RoomScheme = "outrider://r/#"

// MaxRoomLink is the longest text, in bytes, that is searched for a room link.
const MaxRoomLink = 16 << 10

// ErrNoRoomLink means that a text holds no room link, or is longer than MaxRoomLink.
var ErrNoRoomLink = errors.New("that is not an invite link of a group or room: those begin with " + RoomScheme)

// An Invitation lets its holder ask to join a room.
type Invitation struct {
	Network [8]byte         `cbor:"1,keyasint"` // a prefix of the network's id
	Room    [16]byte        `cbor:"2,keyasint"`
	Maker   identity.UserID `cbor:"3,keyasint"` // the member who made the link, and who receives the request to join
	Token   [24]byte        `cbor:"4,keyasint"`
	Ends    int64           `cbor:"5,keyasint"`           // expiry, in Unix seconds
	Title   string          `cbor:"6,keyasint"`           // as the maker states it; unverified
	Group   bool            `cbor:"7,keyasint,omitempty"` // the conversation is a group, not a room
}

// A Petition asks an admin to name the owner of a room.
type Petition struct {
	Network [8]byte         `cbor:"1,keyasint"`
	Create  []byte          `cbor:"2,keyasint"` // the operation that created the room; its hash is the room's id
	Owner   identity.UserID `cbor:"3,keyasint"`
	Parents [][32]byte      `cbor:"4,keyasint"`
}

// An Appointment is the admin's answer to a Petition.
type Appointment struct {
	Op    []byte `cbor:"1,keyasint"` // the room operation that names the owner
	Admin []byte `cbor:"2,keyasint"` // the certificate chain of the admin who signed Op
}

// AboutRoom is the set of types that a room link can hold.
type AboutRoom interface {
	Invitation | Petition | Appointment
	kind() byte
}

func (Invitation) kind() byte  { return 1 }
func (Petition) kind() byte    { return 2 }
func (Appointment) kind() byte { return 3 }

// roomKinds holds, for each kind of link, the error text for using it with the wrong command.
var roomKinds = map[byte]string{
	1: "this link invites to a room: outrider room join takes it",
	2: "this link is for an admin to sign: outrider room sign takes it",
	3: "this link names a room's owner: outrider room accept takes it",
}

// Sizes in bytes of a room link's header (kind and body length) and of its checksum.
const roomHeader, roomCheck = 3, 4

// RoomLink encodes v as a link.
func RoomLink[T AboutRoom](v T) (string, error) {
	body, err := identity.Marshal(v)
	if err != nil {
		return "", fmt.Errorf("deeplink: link of a room: %w", err)
	}
	frame := append(binary.BigEndian.AppendUint16([]byte{v.kind()}, uint16(len(body))), body...)
	sum := sha256.Sum256(frame)
	link := RoomScheme + upper32.EncodeToString(append(frame, sum[:roomCheck]...))
	if len(link) > MaxRoomLink {
		return "", fmt.Errorf("deeplink: link of a room: %w", ErrTooLarge)
	}
	return link, nil
}

var roomHead = lazyregexp.New(`(?i)outrider://r/?(?:#|%23)([a-z2-7]*)`)

// FindRoomLink decodes the first room link in a text, as tolerantly as Find. Its errors are fit
// to show to users.
func FindRoomLink[T AboutRoom](text string) (v T, err error) {
	if len(text) > MaxRoomLink {
		return v, ErrNoRoomLink
	}
	found := roomHead().FindStringSubmatch(squeeze(quoted().ReplaceAllString(softBreak().ReplaceAllString(text, ""), "")).text)
	if found == nil {
		return v, ErrNoRoomLink
	}
	letters := strings.ToUpper(found[1])
	first := func(n int) []byte { // other words may follow the link
		b, _ := upper32.DecodeString(letters[:min(len(letters), upper32.EncodedLen(n))]) // an error shows as a short result
		return b
	}
	header := first(roomHeader)
	if len(header) < roomHeader {
		return v, ErrDamaged
	}
	end := roomHeader + int(binary.BigEndian.Uint16(header[1:]))
	frame := first(end + roomCheck)
	if len(frame) < end+roomCheck {
		return v, ErrDamaged
	}
	switch sum := sha256.Sum256(frame[:end]); {
	case !bytes.Equal(sum[:roomCheck], frame[end:]):
		return v, ErrDamaged
	case roomKinds[frame[0]] == "":
		return v, ErrVersion
	case frame[0] != v.kind():
		return v, errors.New(roomKinds[frame[0]])
	case identity.UnmarshalOpen(frame[roomHeader:end], &v) != nil:
		return v, ErrDamaged
	}
	return v, nil
}
