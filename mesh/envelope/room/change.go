package room

import (
	"bytes"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// A Role is a user's level of rights in a room. A higher role includes the lower ones.
type Role uint8

// The roles.
const (
	Outside Role = iota // not a member
	Member
	Moderator
	Owner
)

// A Hash identifies an operation.
type Hash = [32]byte

// A Change is the effect of one operation, a signed entry in a room's log.
type Change struct {
	Kind envelope.OpKind // OpCreate to OpLeave
	// Users are the targets of OpAdd, OpRemove and OpSetRole.
	Users []identity.UserID
	// Role is the role that OpAdd and OpSetRole give them.
	Role Role
	// Edit holds the settings that OpCreate and OpSetPolicy set.
	Edit Edit
	// Group makes OpCreate start a group instead of a room. In a group every member may add,
	// remove and rename, and there are no moderators and no room-wide timers.
	Group bool
	// Delete makes an owner's OpSetPolicy delete the room for everyone.
	Delete bool
}

// removes reports whether a change takes a role from somebody.
func (c Change) removes() bool {
	return c.Kind == envelope.OpRemove || c.Kind == envelope.OpLeave || c.demotes()
}

func (c Change) demotes() bool { return c.Kind == envelope.OpSetRole && c.Role == Member }

func (c Change) handsOver() bool { return c.Kind == envelope.OpSetRole && c.Role == Owner }

// idle reports whether a change affects neither members nor settings.
func (c Change) idle() bool { return c.Kind == envelope.OpRekey || c.Kind == envelope.OpMerge }

// needs returns the lowest role that may make a change. It returns false if the conversation is
// a group and groups do not support the change.
func (c Change) needs(group bool) (r Role, ok bool) {
	switch {
	case c.idle() || c.Kind == envelope.OpLeave:
		return Member, true
	case c.handsOver():
		return Owner, true
	case !group:
		return Moderator, true
	}
	return Member, c.Kind != envelope.OpSetRole && c.Role != Moderator && !c.Edit.roomOnly()
}

// check verifies that a change has exactly the fields that its kind allows.
func (c Change) check() error {
	var users, edit bool
	roles := []Role{Outside}
	switch c.Kind {
	case envelope.OpCreate, envelope.OpSetPolicy:
		edit = true
	case envelope.OpAdd:
		users, roles = true, []Role{Member, Moderator}
	case envelope.OpRemove:
		users = true
	case envelope.OpSetRole:
		users, roles = true, []Role{Member, Moderator, Owner}
	case envelope.OpRekey, envelope.OpMerge, envelope.OpLeave:
	default:
		return refuse(envelope.ErrUnsupported, "operation of kind %d", c.Kind)
	}
	switch {
	case c.Role > Owner:
		return refuse(envelope.ErrUnsupported, "role %d", c.Role)
	case len(c.Users) > MaxNamed:
		return refuse(envelope.ErrTooLarge, "%d users in one change, at most %d", len(c.Users), MaxNamed)
	case users != (len(c.Users) > 0) || !slices.Contains(roles, c.Role) || c.handsOver() && len(c.Users) > 1:
		return malformed("users or role do not fit kind %d", c.Kind)
	case !edit && c.Edit != Edit{} || c.Delete && c.Kind != envelope.OpSetPolicy || c.Group && (c.Kind != envelope.OpCreate || c.Edit.roomOnly()):
		return malformed("settings do not fit kind %d", c.Kind)
	case c.Kind == envelope.OpCreate && c.Edit.Title == nil:
		return malformed("a title is needed")
	}
	for i := 1; i < len(c.Users); i++ {
		if c.Users[i-1].Compare(c.Users[i]) >= 0 {
			return malformed("users not in ascending order")
		}
	}
	return c.Edit.check()
}

// wireBody is the encoding of a Change in the body of an operation.
type wireBody struct {
	Grant          []byte  `cbor:"1,keyasint,omitempty"`
	Users          []byte  `cbor:"2,keyasint,omitempty"`
	Role           uint8   `cbor:"3,keyasint,omitempty"`
	Title          *string `cbor:"4,keyasint,omitempty"`
	Description    *string `cbor:"5,keyasint,omitempty"`
	Lifetime       *uint32 `cbor:"6,keyasint,omitempty"`
	Burn           *uint32 `cbor:"7,keyasint,omitempty"`
	ModeratorsOnly *bool   `cbor:"8,keyasint,omitempty"`
	Group          bool    `cbor:"9,keyasint,omitempty"`
	// Delete accepts any CBOR value. Older nodes ignore this key and accept the operation, so
	// newer ones must accept it too.
	Delete cbor.RawMessage `cbor:"10,keyasint,omitempty"`
}

var cborTrue = cbor.RawMessage{0xf5}

// encode returns the body of an operation. The grant is the hash of the operation that gave the
// issuer its role, or zero if none is needed.
func (c Change) encode(grant Hash) ([]byte, error) {
	e := c.Edit
	w := wireBody{
		Role: uint8(c.Role), Title: e.Title, Description: e.Description, Lifetime: e.Lifetime, Burn: e.Burn,
		ModeratorsOnly: e.ModeratorsOnly, Group: c.Group,
	}
	if grant != (Hash{}) {
		w.Grant = grant[:]
	}
	if c.Delete {
		w.Delete = cborTrue
	}
	for _, u := range c.Users {
		w.Users = append(w.Users, u[:]...)
	}
	return identity.Marshal(w)
}

func parseBody(kind envelope.OpKind, body []byte) (c Change, grant Hash, err error) {
	if kind < envelope.OpCreate || kind > envelope.OpLeave {
		return c, grant, refuse(envelope.ErrUnsupported, "operation of kind %d", kind)
	}
	var w wireBody
	const idSize = len(identity.UserID{})
	if identity.UnmarshalOpen(body, &w) != nil || len(w.Users)%idSize != 0 || w.Grant != nil && len(w.Grant) != len(grant) {
		return c, grant, malformed("body of an operation")
	}
	copy(grant[:], w.Grant)
	c = Change{Kind: kind, Role: Role(w.Role), Edit: Edit{w.Title, w.Description, w.Lifetime, w.Burn, w.ModeratorsOnly}, Group: w.Group}
	c.Delete = kind == envelope.OpSetPolicy && bytes.Equal(w.Delete, cborTrue)
	for u := range slices.Chunk(w.Users, idSize) {
		c.Users = append(c.Users, identity.UserID(u))
	}
	return c, grant, c.check()
}
