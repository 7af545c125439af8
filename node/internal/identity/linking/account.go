package linking

import (
	"context"
	"errors"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/home"
	"outrider/node/internal/identity/credentials"
	"outrider/offline/roster"
)

const (
	maxDevices    = 16  // that the roster accepts of one user
	maxRevocation = 200 // bytes
)

// A grant is what the right password fetches.
type grant struct {
	Seed        [32]byte                     `cbor:"1,keyasint"` // of the user key
	Revocations map[identity.DeviceID][]byte `cbor:"2,keyasint"`
	TAK         bool                         `cbor:"3,keyasint,omitempty"`
	Device      identity.DeviceID            `cbor:"4,keyasint"`           // that grants; zero from release 3
	Chain       []byte                       `cbor:"5,keyasint,omitempty"` // of a visitor's device; Seed and Revocations are then empty

	from identity.NodeID // set by the recipient
}

// An account is a logged-in user as the source of an offer.
type account struct {
	*users.Export
	node    Deps
	session *users.Session
}

func (a account) allowed() error {
	if now, _ := a.node.Chat.Session(a.session.User); now != a.session {
		return chat.ErrLocked
	}
	if !a.node.Member(a.session.User) {
		return errNotMember
	}
	return nil
}

func (a account) grant(ctx context.Context, password []byte, _ message) (*grant, error) {
	keys, err := a.node.Chat.OpenKeys(ctx, a.session.User, password)
	if err != nil {
		return nil, err
	}
	if keys.Visiting() {
		return nil, chat.ErrVisiting
	}
	issued, _ := a.node.TAK.Credentials(a.session.User) // only decides whether a package is offered
	g := &grant{Seed: keys.User.Seed(), Device: a.session.Device, TAK: slices.ContainsFunc(issued, func(c credentials.Credential) bool { return c.Kind == wire.CredentialTAK })}
	if g.Revocations, err = a.session.Revocations(); err == nil {
		g.Revocations[a.session.Device], err = a.node.presign(keys)
	}
	return g, err
}

func (a account) register(device identity.DeviceID, revocation []byte) error {
	return a.session.AddRevocations(map[identity.DeviceID][]byte{device: revocation})
}

// mayAddDevice returns why a user can have no further device. The roster also counts those that have lately expired.
func (d Deps) mayAddDevice(ctx context.Context, session *users.Session, limit int) error {
	if archives, _ := session.Archived(ctx); slices.ContainsFunc(archives, func(a chat.Archived) bool { return a.Self }) {
		return &chat.Plain{Text: "an archive user stays on the archive's node", Is: chat.ErrRole}
	}
	expired := slices.DeleteFunc(d.Roster.ExpiredDevices(), func(c identity.Chain) bool { return c.Leaf().UserID() != session.User })
	if len(d.Roster.Devices(session.User))+len(expired) >= limit {
		return &chat.Plain{Text: "you have 16 devices, counting those that expired within a month, which is the limit; end one first, or wait", Is: chat.ErrState}
	}
	return nil
}

// presign returns a device's revocation of itself, which nodes of every release accept.
func (d Deps) presign(keys chat.Keys) ([]byte, error) {
	o, err := d.Roster.Revoke(keys.Device, d.Now(), keys.Device.Public())
	return o.Body, err
}

// host gives the user a device on this node, unless they have a valid one, and returns its revocation.
func (d Deps) host(ctx context.Context, g *grant, password []byte) (user identity.UserID, revocation []byte, created bool, err error) {
	key := identity.PrivateKeyFromSeed(g.Seed)
	user, chain, ok := d.Roster.ByKey(key.Public())
	known, _ := d.Roster.User(user)
	if !ok || known.Roles&identity.RoleGuest != 0 {
		return user, nil, false, errUnknown
	}
	defer d.Published()
	created, err = d.ensureDevice(ctx, home.NewUser{ID: user, Key: key, Chain: chain, Name: known.Name, Password: password, Now: d.Now()})
	if err != nil {
		return user, nil, false, err
	}
	keys, err := d.Chat.OpenKeys(ctx, user, password)
	if err == nil {
		revocation, err = d.presign(keys)
	}
	return user, revocation, created, err
}

// ensureDevice creates a device if the user has none on this node, or one that was revoked, is
// of a former user key, or is a visit under another password.
func (d Deps) ensureDevice(ctx context.Context, u home.NewUser) (created bool, err error) {
	sameUserKey := func() bool { return slices.Contains(d.Home.HostedKeys(), u.Key.Public()) }
	keys, done, err := d.Home.ActAs(u.ID, func() (chat.Keys, error) {
		if _, visiting := d.Home.VisitEnd(u.ID); visiting || !sameUserKey() {
			return chat.Keys{}, nil
		}
		return d.Chat.OpenKeys(ctx, u.ID, u.Password)
	})
	if errors.Is(err, chat.ErrPassword) {
		return false, errExists
	} else if err != nil {
		return false, err
	}
	defer done()
	if !d.Home.Hosts(u.ID) {
		return true, d.Home.Host(ctx, u)
	}
	if settled, err := d.Home.SettleVisit(ctx, u, d.Roster); settled || err != nil {
		return false, err
	}
	if len(keys.Chain) > 0 && !keys.Visiting() && !d.Roster.KeyRevoked(keys.Device.Public()) {
		return false, nil
	}
	if err := d.disconnect(u.ID); err != nil {
		return false, err
	}
	return true, d.Home.ReplaceKeys(ctx, u)
}

// acceptDevices keeps a new device from announcing those that it was linked from, and records the node.
func (d Deps) acceptDevices(user identity.UserID, g *grant, others ...roster.Device) {
	var ids []string
	for _, device := range others {
		ids = append(ids, device.ID.String())
	}
	for id := range g.Revocations {
		ids = append(ids, id.String())
	}
	if session, ok := d.Chat.Session(user); ok {
		_ = users.AcceptOwnDevices(context.Background(), session, ids) // at worst they are announced
		_ = users.SetLinkSource(session, g.Device, g.from)             // at worst it is listed without a name
	}
}

// revoker returns a function that publishes another device's revocation, or nil without one.
func (d Deps) revoker(device roster.Device) func() error {
	s, ok := d.Chat.Session(device.User)
	if !ok || s.Device == device.ID || !d.Member(device.User) {
		return nil
	}
	all, _ := s.Revocations() // none if the user was just locked
	if all[device.ID] == nil {
		return nil
	}
	return func() error {
		id := device.Key.ID()
		o := roster.Object{Kind: roster.KindRevocation, Subject: id[:], Number: 1, Body: all[device.ID]}
		if payload, err := d.Roster.Seal(o); err != nil || d.Roster.Judge(payload).Code != roster.Accept {
			return &chat.Plain{Text: "this device needs an admin: outrider revoke device " + device.ID.String(), Is: chat.ErrState}
		}
		defer d.Published()
		return d.Home.Publish(o)
	}
}
