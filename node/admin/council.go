package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/warden"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
)

// A Council lists, adds and removes the network's admins. Changes need the root key. The
// Council derives that key from the recovery phrase, and holds it for one call only.
type Council struct{ *Office }

var _ Admins = Council{}

// founder is the display name of the network's first admin.
const founder = "founder"

// List returns all admins, including removed ones.
func (c Council) List(context.Context) (wire.Admins, error) {
	out := wire.Admins{Admins: []wire.Admin{}, RootHere: RootHere(c.Home.Place()), SecretStale: c.Roster.SecretStale()}
	for _, a := range c.Roster.Admins() {
		out.Admins = append(out.Admins, c.view(a))
	}
	return out, nil
}

func (c Council) view(a roster.Admin) wire.Admin {
	v := wire.Admin{ID: keyName(a.Cert.Key), Role: RoleName(a.Cert), Removed: a.Removed, Here: slices.Contains(a.Boards, c.Home.ID())}
	if len(a.Boards) > 0 {
		v.Node, v.Name = a.Boards[0].String(), c.NameOfNode(a.Boards[0])
	}
	if !a.Cert.Appointed() {
		v.Name = founder
	}
	return v
}

// Describe returns an admin's name and id as List shows them. The name is empty if the admin is
// unknown on this node.
func (o *Office) Describe(key identity.KeyID) (name, id string) {
	for _, a := range o.Roster.Admins() {
		if a.Cert.Key.ID() == key {
			v := Council{o}.view(a)
			return v.Name, v.ID
		}
	}
	return "", fmt.Sprintf("%x", key[:])
}

// Sheet returns the network's recovery phrase. See [Keys.Sheet].
func (c Council) Sheet(ctx context.Context, q wire.NetworkSheet) (wire.NetworkSheet, error) {
	words, err := c.keys.Sheet(ctx, []byte(q.AdminPassword))
	return wire.NetworkSheet{Words: words}, Sorted(err)
}

// ConfirmSheet checks the recovery phrase and erases the root key. See [Keys.ConfirmSheet].
func (c Council) ConfirmSheet(ctx context.Context, q wire.NetworkSheet) (wire.NetworkSheet, error) {
	return wire.NetworkSheet{}, Sorted(c.keys.ConfirmSheet(ctx, []byte(q.AdminPassword), q.Words))
}

// Add appoints a new admin on this node. The admin key is generated here and never leaves the node.
func (c Council) Add(ctx context.Context, q wire.NewAdmin) (wire.Admin, error) {
	a, err := c.add(ctx, q)
	if err != nil {
		return wire.Admin{}, Sorted(err)
	}
	return c.view(roster.Admin{Cert: a.Cert, Boards: []identity.NodeID{c.Home.ID()}}), nil
}

func (c Council) add(ctx context.Context, q wire.NewAdmin) (admin home.Signer, err error) {
	defer c.Home.Act()()
	role, known := roles[cmp.Or(q.Role, "full")]
	nodeCert, _ := c.Roster.Admin(c.Home.Key().Public())
	switch {
	case !known:
		return admin, &chat.Plain{Text: "the role must be full, invite, policy or read", Is: chat.ErrInvalid}
	case c.Home.IsAdmin() && !c.Roster.Removed(nodeCert) && !q.Replace:
		return admin, &chat.Plain{Text: "this node has an admin already; after a forgotten password, or for another role, give --replace and then remove the former one", Is: apierr.ErrConflict}
	case nodeCert.Turn() == identity.MaxTurns:
		return admin, &chat.Plain{Text: fmt.Sprintf("a node can get an admin key at most %d times; use another node", identity.MaxTurns), Is: chat.ErrState}
	}
	root, err := c.keys.rootFromPhrase(q.Words)
	if err == nil {
		err = deeplink.CheckPassword([]byte(q.AdminPassword), c.Roster.Root().Name())
	}
	if err == nil {
		admin.Key, err = identity.NewPrivateKey()
	}
	if err != nil {
		return admin, err
	}
	next := identity.Certificate{Key: c.Home.Key().Public(), Generation: identity.BoardGeneration(admin.Key.Public(), nodeCert.Turn()+1)}
	if role == identity.RoleAdmin || nodeCert.Renews() { // certificates that the node has renewed must stay valid
		next.Roles = identity.RoleIssue
	}
	ahead, err := Appoint(c.Roster.Root(), root, identity.Certificate{Key: admin.Key.Public(), Roles: role, Generation: identity.Appointed}, next, c.Clock.Now())
	if err != nil {
		return admin, err
	}
	admin.Cert = ahead.Admin[0]
	objects, err := c.announceObjects(ahead)
	if err == nil {
		err = c.keys.install(ctx, []byte(q.AdminPassword), admin, ahead)
	}
	if err != nil {
		return admin, err
	}
	return admin, cmp.Or(c.LockAdmin(ctx), c.publish(objects...))
}

// announceObjects returns the certificates that announce a new admin to the network.
//
// If the admin's node is allowed to renew members' certificates, the result also has a new
// certificate for that node, signed with the node's own key. The node presents this certificate
// when it connects to a peer. Its chain leads to the root key without any admin key. So the
// node can still connect after a thief has used a stolen admin key to revoke others.
func (c Council) announceObjects(ahead Ahead) ([]roster.Object, error) {
	objects := []roster.Object{roster.Certificate(ahead.Admin[:1]), roster.Certificate(ahead.Renewer[:1])}
	hello, err := identity.ParseChain(c.Roster.Hello())
	if err != nil || !ahead.Renewer[0].Renews() {
		return objects, err
	}
	own, err := c.certifier.Certify(home.Signer{Key: c.Home.Key(), Cert: ahead.Renewer[0]}, roster.Place{Cert: hello.Leaf()}, c.Clock.Now())
	return append(objects, own), err
}

// install stores an appointed admin's key and pre-signed certificates in the data directory. It
// also deletes the former admin's two-factor settings and API tokens.
func (k Keys) install(ctx context.Context, password []byte, a home.Signer, ahead Ahead) error {
	raw, err := ahead.Encode()
	if err == nil {
		err = k.save(ctx, password, keyFileContent{AdminSeed: a.Key.Seed(), Admin: a.Cert.Raw()})
	}
	if err == nil {
		err = k.Home.Keep(aheadFile, raw)
	}
	if err == nil {
		err = warden.Of(k.Home).Forget()
	}
	if err != nil {
		return err
	}
	return k.markRootless()
}
