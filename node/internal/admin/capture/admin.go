package capture

import (
	"context"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/base/storagekey"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/warden"
)

// minIDPrefix is how many characters of its id name a node that is to be erased.
const minIDPrefix = 8

// Admin holds what a full admin can do for other nodes.
type Admin struct {
	Office *admin.Office
	NameOf func(identity.NodeID) string
}

// signer opens the admin key with a password that was typed for this request. No session, token
// or unlocked key stands in for it.
func (a Admin) signer(ctx context.Context, password string) (home.Signer, error) {
	if password == "" || len(password) > httpd.MaxPassword {
		return home.Signer{}, httpd.BadRequest("admin_password has 1 to %d bytes", httpd.MaxPassword)
	}
	if err := warden.Typed([]byte(password)); err != nil {
		return home.Signer{}, err
	}
	signer, err := a.Office.KeyFor(ctx, []byte(password), identity.RoleAdmin)
	return signer, admin.Sorted(err)
}

func (a Admin) recoverNode(ctx context.Context, in wire.StorageRecovery) (out wire.StorageRecovered, err error) {
	signer, err := a.signer(ctx, in.AdminPassword)
	if err != nil {
		return out, err
	}
	node, words, err := storagekey.Answer(in.Request, signer.Key)
	if err != nil {
		return out, httpd.BadRequest("%v", err)
	}
	if a.Office.Roster.KeyRevoked(identity.PublicKey(node)) {
		return out, &chat.Plain{Text: "the request is from a revoked node, which stays locked", Is: chat.ErrState}
	}
	return wire.StorageRecovered{Node: node.String(), Name: a.NameOf(node), Words: words}, nil
}

func (a Admin) orderErase(ctx context.Context, in wire.EraseOrder) (out wire.EraseOrder, err error) {
	node, err := a.findRevoked(in.Node)
	out = wire.EraseOrder{Node: node.String(), DryRun: in.DryRun}
	if err != nil || in.DryRun {
		return out, err
	}
	signer, err := a.signer(ctx, in.AdminPassword)
	if err != nil {
		return out, err
	}
	order, err := a.Office.Roster.OrderErase(node, signer.Key, a.Office.Clock.Now())
	if err != nil {
		return out, err
	}
	defer a.Office.Published()
	return out, admin.Sorted(a.Office.Home.Publish(order))
}

func (a Admin) findRevoked(prefix string) (identity.NodeID, error) {
	if id, err := identity.ParseNodeID(prefix); err == nil && a.Office.Roster.KeyRevoked(identity.PublicKey(id)) {
		return id, nil
	}
	found := slices.DeleteFunc(a.Office.Roster.RevokedNodes(), func(id identity.NodeID) bool { return !strings.HasPrefix(id.String(), prefix) })
	if len(prefix) < minIDPrefix || len(found) != 1 {
		return identity.NodeID{}, &chat.Plain{Text: "that is not the id of one revoked node; revoke it first with `outrider node lost`, which prints the id", Is: chat.ErrNotFound}
	}
	return found[0], nil
}
