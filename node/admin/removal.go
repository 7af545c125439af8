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

// Remove permanently removes an admin. The admin's decisions stay in force, as far as this node
// has received them. After an interruption, the same call finishes the work.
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

// splitDecisions divides an admin's decisions into those that the removal keeps and those that
// without names, which it drops.
func (c Council) splitDecisions(target roster.Admin, without []string) (kept roster.Estate, out wire.RemovedAdmin, err error) {
	const maxWithout = 256
	if len(without) > maxWithout {
		return kept, out, &chat.Plain{Text: fmt.Sprintf("at most %d things can be left out", maxWithout), Is: chat.ErrInvalid}
	}
	kept = c.Roster.Estate(target.Cert)
	out = wire.RemovedAdmin{Admin: c.view(target), Kept: []wire.Decision{}, Dropped: []wire.Decision{}}
	matched, listed := make([]bool, len(without)), map[wire.Decision]bool{}
	kept.Items = slices.DeleteFunc(kept.Items, func(it roster.Item) (drop bool) {
		d := c.describeDecision(it)
		for i, w := range without {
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
func (c Council) describeDecision(it roster.Item) wire.Decision {
	d := wire.Decision{ID: it.User.String(), Name: it.Name}
	if it.Node != (identity.NodeID{}) {
		d.ID = it.Node.String()
	}
	switch _, joined := c.Roster.User(it.User); {
	case it.Kind == roster.KindUser, it.Kind == roster.KindCompliance, it.Kind == roster.KindDelegate && joined:
		d.Kind = "users"
	case it.Kind == roster.KindDelegate && !c.Roster.Revoked(it.User):
		d.Kind = "links"
	case it.Kind == roster.KindNode:
		d.Kind = "nodes"
	case it.Kind == roster.KindConfig:
		d = wire.Decision{Kind: "groups", ID: it.Config.Scope, Name: it.Config.Scope}
	case it.Kind == roster.KindRevocation:
		d.Kind = "revocations"
		if it.User.IsZero() && it.Node == (identity.NodeID{}) {
			d.ID = hex.EncodeToString(it.Revoked[:])
		}
	}
	return d
}

// takeOver re-signs with a the decisions that a removal keeps, revokes the removed admin in the
// form that release 1 understands, and starts a network secret that the removed admin does not
// receive.
func (c Council) takeOver(a home.Signer, target roster.Admin, e roster.Estate) (generation uint32, err error) {
	c.rotating.Lock()
	defer c.rotating.Unlock()
	objects, err := c.resignedObjects(a, target, e)
	if err != nil {
		return 0, err
	}
	for part := range slices.Chunk(objects, publishBatchSize) {
		if err := c.publish(part...); err != nil {
			return 0, err
		}
	}
	now := c.Clock.Now()
	revocation, err := c.Roster.RevokeRemoved(a.Key, now)
	if err != nil {
		return 0, err
	}
	next, err := c.Home.StartGeneration(a, revocation, []roster.Object{revocation}, c.Roster, now)
	if err != nil {
		return 0, err
	}
	c.Published()
	c.NewSecret([]roster.Generation{next})
	return next.Secret.Generation, nil
}

// resignedObjects returns the target's certificates, user names and policies, signed by a.
func (c Council) resignedObjects(a home.Signer, target roster.Admin, e roster.Estate) (objects []roster.Object, err error) {
	now, network := c.Clock.Now(), c.Roster.Root().ID()
	for _, p := range c.Roster.Places() {
		byTargetNode := slices.ContainsFunc(target.Boards, func(id identity.NodeID) bool { return id.PublicKey().ID() == p.By })
		if !byTargetNode && p.Origin[len(p.Origin)-1].Issuer != target.Cert.Key.ID() || p.Conflict || p.Guest && !p.Cert.NotAfter.After(now) {
			continue
		}
		o, err := c.certifier.Certify(a, p, now)
		if err != nil {
			return nil, err
		}
		objects = append(objects, o)
	}
	newest := map[string]identity.SignedConfig{}
	for _, it := range e.Items {
		if it.Kind == roster.KindConfig && it.Config.Sequence > newest[it.Config.Scope].Sequence {
			newest[it.Config.Scope] = it.Config
		}
		if it.Kind == roster.KindProfile && it.Name != "" {
			o, err := roster.Profile(network, it.User, it.Name, uint64(now.Unix()), a.Key)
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
		if config.NotBefore.After(now) { // a wrong date must not become this admin's claim
			config.NotBefore = now.Truncate(time.Minute)
		}
		if config, err = c.reissue(config, a, c.Home.Restored()); errors.Is(err, policy.ErrMalformed) {
			continue // it is in force nowhere, or cannot be expressed as one version
		} else if err != nil {
			return nil, err
		}
		objects = append(objects, roster.Config(config))
	}
	return objects, nil
}

// reissue signs the policy that is in force, under the sequence number of the removed admin's
// version. A plain copy of that version would replace a's own concurrent changes, and would
// give effect to an archive user whom a limited admin has named.
func (c Council) reissue(kept identity.SignedConfig, a home.Signer, restored time.Time) (identity.SignedConfig, error) {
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
	next.Follow(known, a.Key.Public().ID(), restored)
	return next.Sign(c.Roster.Root().ID(), a.Key)
}
