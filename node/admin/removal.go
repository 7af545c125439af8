package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/policy"
	"outrider/offline/roster"
	"outrider/offline/typed"
)

// Remove permanently removes an admin. Those of the admin's decisions that this node has
// received stay in force. If Remove is interrupted, repeating the call finishes the work.
func (c Council) Remove(ctx context.Context, q wire.AdminRemoval) (wire.RemovedAdmin, error) {
	out, err := c.remove(ctx, q)
	return out, Sorted(err)
}

func (c Council) remove(ctx context.Context, q wire.AdminRemoval) (out wire.RemovedAdmin, err error) {
	target, err := c.findAdmin(q.Who)
	if err != nil {
		return out, err
	}
	estate, out, err := c.splitDecisions(target, q.Without)
	if err != nil || q.DryRun {
		return out, err
	}
	root, err := c.keys.rootFromPhrase(q.Words)
	if err != nil {
		return out, err
	}
	a, err := c.KeyFor(ctx, []byte(q.AdminPassword), identity.RoleAdmin)
	switch {
	case err != nil:
		return out, err
	case a.Cert.Key == target.Cert.Key:
		return out, &chat.Plain{Text: "that is the admin of this node; run the command on another full admin's node", Is: chat.ErrInvalid}
	}
	var nodeKeys []identity.PublicKey
	if !q.KeepNode {
		for _, id := range target.Boards {
			nodeKeys = append(nodeKeys, id.PublicKey())
		}
	}
	objects, err := c.Roster.Remove(root, estate, c.Clock.Now(), nodeKeys...)
	if err == nil {
		err = c.publish(objects...)
	}
	if err == nil {
		err = c.awaitRevoked(ctx, append(nodeKeys, target.Cert.Key))
	}
	if err != nil {
		return out, err
	}
	out.Admin.Removed = true
	out.Generation, err = c.takeOver(a, target, estate)
	return out, err
}

// findAdmin returns the admin with the given id, node id or name. It prefers admins who are not
// removed.
func (c Council) findAdmin(who string) (roster.Admin, error) {
	found := slices.DeleteFunc(c.Roster.Admins(), func(a roster.Admin) bool {
		v := c.view(a)
		named := func(id identity.NodeID) bool { return id.String() == who || id.Short() == who }
		return who == "" || v.ID != who && !typed.SameName(v.Name, who) && !slices.ContainsFunc(a.Boards, named)
	})
	if active := slices.DeleteFunc(slices.Clone(found), func(a roster.Admin) bool { return a.Removed }); len(active) > 0 {
		found = active
	}
	switch len(found) {
	case 0:
		return roster.Admin{}, &chat.Plain{Text: "no admin of that name or id is known here; outrider admin list shows who is", Is: chat.ErrNotFound}
	case 1:
		return found[0], nil
	}
	return roster.Admin{}, &chat.Plain{Text: fmt.Sprintf("%d admins have that name, give the id (outrider admin list)", len(found)), Is: chat.ErrState}
}

// splitDecisions divides an admin's decisions into those that stay in force after the removal
// and those that are dropped. A decision is dropped if its id, kind or name is in dropList.
func (c Council) splitDecisions(target roster.Admin, dropList []string) (kept roster.Estate, out wire.RemovedAdmin, err error) {
	const maxWithout = 256
	if len(dropList) > maxWithout {
		return kept, out, &chat.Plain{Text: fmt.Sprintf("at most %d things can be left out", maxWithout), Is: chat.ErrInvalid}
	}
	kept = c.Roster.Estate(target.Cert)
	out = wire.RemovedAdmin{Admin: c.view(target), Kept: []wire.Decision{}, Dropped: []wire.Decision{}}
	matched, listed := make([]bool, len(dropList)), map[wire.Decision]bool{}
	kept.Items = slices.DeleteFunc(kept.Items, func(item roster.Item) (drop bool) {
		d := c.describeDecision(item)
		for i, w := range dropList {
			if w != "" && (w == d.ID || w == d.Kind || typed.SameName(w, d.Name)) {
				matched[i], drop = true, true
			}
		}
		if listed[d] || d.Kind == "" {
			return drop
		}
		listed[d] = true
		if drop {
			out.Dropped = append(out.Dropped, d)
		} else {
			out.Kept = append(out.Kept, d)
		}
		return drop
	})
	if at := slices.Index(matched, false); at >= 0 {
		return kept, out, &chat.Plain{Text: fmt.Sprintf("that admin has decided nothing about number %d of what is to be left out; --dry-run lists what there is", at+1), Is: chat.ErrNotFound}
	}
	for _, list := range [][]wire.Decision{out.Kept, out.Dropped} {
		slices.SortFunc(list, func(a, b wire.Decision) int {
			return cmp.Or(cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
		})
	}
	return kept, out, nil
}

// describeDecision converts an item for display. Kind is empty if the item is not worth listing.
func (c Council) describeDecision(item roster.Item) wire.Decision {
	d := wire.Decision{ID: item.User.String(), Name: item.Name}
	if item.Node != (identity.NodeID{}) {
		d.ID = item.Node.String()
	}
	switch _, joined := c.Roster.User(item.User); {
	case item.Kind == roster.KindUser, item.Kind == roster.KindCompliance, item.Kind == roster.KindDelegate && joined:
		d.Kind = "users"
	case item.Kind == roster.KindDelegate && !c.Roster.Revoked(item.User):
		d.Kind = "links"
	case item.Kind == roster.KindNode:
		d.Kind = "nodes"
	case item.Kind == roster.KindConfig && item.Config.Scope == policy.OperatorList:
		d = wire.Decision{Kind: "operators", ID: item.Config.Scope, Name: "the list"}
	case item.Kind == roster.KindConfig:
		d = wire.Decision{Kind: "groups", ID: item.Config.Scope, Name: item.Config.Scope}
	case item.Kind == roster.KindRevocation:
		d.Kind = "revocations"
		if item.User.IsZero() && item.Node == (identity.NodeID{}) {
			d.ID = hex.EncodeToString(item.Revoked[:])
		}
	}
	return d
}

// takeOver completes the removal of an admin, using this node's admin key. It signs the kept
// decisions again. It revokes the removed admin in the form that nodes of release 1 understand.
// Finally it starts a network secret that the removed admin does not receive.
func (c Council) takeOver(signer home.Signer, target roster.Admin, e roster.Estate) (generation uint32, err error) {
	c.rotating.Lock()
	defer c.rotating.Unlock()
	objects, err := c.resignedObjects(signer, target, e)
	if err != nil {
		return 0, err
	}
	for part := range slices.Chunk(objects, publishBatchSize) {
		if err := c.publish(part...); err != nil {
			return 0, err
		}
	}
	now := c.Clock.Now()
	revocation, err := c.Roster.RevokeRemoved(signer.Key, now)
	if err != nil {
		return 0, err
	}
	next, err := c.Home.StartGeneration(signer, revocation, []roster.Object{revocation}, c.Roster, now)
	if err != nil {
		return 0, err
	}
	c.Published()
	c.NewSecret([]roster.Generation{next})
	return next.Secret.Generation, nil
}

// resignedObjects returns the certificates, user names and policies that the removed admin
// issued, signed again with the signer's key.
func (c Council) resignedObjects(signer home.Signer, target roster.Admin, e roster.Estate) (objects []roster.Object, err error) {
	now, network := c.Clock.Now(), c.Roster.Root().ID()
	for _, p := range c.Roster.Places() {
		byTargetNode := slices.ContainsFunc(target.Boards, func(id identity.NodeID) bool { return id.PublicKey().ID() == p.By })
		if !byTargetNode && p.Origin[len(p.Origin)-1].Issuer != target.Cert.Key.ID() || p.Conflict || p.Guest && !p.Cert.NotAfter.After(now) {
			continue
		}
		o, err := c.certifier.Certify(signer, p, now)
		if err != nil {
			return nil, err
		}
		objects = append(objects, o)
	}
	newest := map[string]identity.SignedConfig{}
	for _, item := range e.Items {
		if item.Kind == roster.KindConfig && item.Config.Sequence > newest[item.Config.Scope].Sequence {
			newest[item.Config.Scope] = item.Config
		}
		if item.Kind == roster.KindProfile && item.Name != "" {
			o, err := roster.Profile(network, item.User, item.Name, uint64(now.Unix()), signer.Key)
			if err != nil {
				return nil, err
			}
			objects = append(objects, o)
		}
	}
	for _, o := range c.Roster.Configs() {
		if o.Config.Issuer != target.Cert.Key.ID() && o.Config.Sequence >= newest[o.Config.Scope].Sequence {
			delete(newest, o.Config.Scope) // another admin has issued a version at least as new
		}
	}
	for _, config := range newest {
		if config.NotBefore.After(now) { // the signer must not endorse a date in the future
			config.NotBefore = now.Truncate(time.Minute)
		}
		if config, err = c.reissue(config, signer, c.Home.Restored()); errors.Is(err, policy.ErrMalformed) {
			continue // no node applies this policy, or it cannot be expressed as one version
		} else if err != nil {
			return nil, err
		}
		objects = append(objects, roster.Config(config))
	}
	return objects, nil
}

// reissue signs the policy that is in force, under the sequence number of the removed admin's
// version. Copying that version instead would do harm in two ways. It would overwrite the
// signer's own concurrent changes. It would also activate an archive user who was named by an
// admin without the authority to do so.
func (c Council) reissue(kept identity.SignedConfig, signer home.Signer, restored time.Time) (identity.SignedConfig, error) {
	var known []policy.Version
	for _, o := range c.Roster.Configs() {
		if v, err := policy.Read(o.Config); err == nil && v.Group == kept.Scope {
			known = append(known, policy.Version{Config: v, Signed: o.Config, Limited: o.Chain.Leaf().Roles&identity.RoleAdmin != identity.RoleAdmin})
		}
	}
	base := policy.Base(known)
	next := base.Config
	next.Sequence, next.NotBefore = kept.Sequence, kept.NotBefore
	next.Members = slices.DeleteFunc(slices.Clone(next.Members), func(id identity.UserID) bool { return slices.Contains(base.Disputed, id) })
	next.Follow(known, signer.Key.Public().ID(), restored)
	return next.Sign(c.Roster.Root().ID(), signer.Key)
}
