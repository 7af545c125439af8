package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// Losses revokes a lost node together with its users, and previews what that does.
type Losses struct {
	Office     *Office
	Policies   func() policy.State
	Agreements func(context.Context) wire.Agreements
	// Gateways returns the nodes with a backhaul that serve this one, which may be among them. It may be nil.
	Gateways func() []identity.NodeID
}

// A loss is the plan of one revocation: the node, users and keys that it covers.
type loss struct {
	wire.LossReport
	node  identity.NodeID // zero if no node is revoked
	users []identity.UserID
	kept  identity.UserID // the node's user, if that user is not revoked
	keys  roster.Keys
}

func (l *loss) addKeys(k roster.Keys) {
	l.keys.Own = append(l.keys.Own, k.Own...)
	for _, e := range k.Tickets { // a node and its user share a ticket
		if !slices.ContainsFunc(l.keys.Tickets, func(o roster.Enrolment) bool { return o.Delegate.Key == e.Delegate.Key }) {
			l.keys.Tickets = append(l.keys.Tickets, e)
		}
	}
}

// Revoke revokes everything that q names, with one revocation and one new network secret. If
// any name is invalid, it revokes nothing.
func (s Losses) Revoke(ctx context.Context, q wire.Loss) (wire.LossReport, error) {
	l, err := s.Office.planLoss(q)
	if err != nil {
		return wire.LossReport{}, err
	}
	l.Consequences = s.consequences(ctx, l)
	if q.DryRun {
		return l.LossReport, nil
	}
	a, err := s.Office.KeyFor(ctx, []byte(q.AdminPassword), identity.RoleRevoke)
	if err == nil {
		l.Generation, err = s.Office.revokeKeys(ctx, a, l.keys)
	}
	return l.LossReport, Sorted(err)
}

func (o *Office) planLoss(q wire.Loss) (*loss, error) {
	l := &loss{LossReport: wire.LossReport{Names: []string{}, Devices: []string{}}}
	if q.Node != "" {
		if err := o.addLostNode(l, q.Node, q.KeepUser); err != nil {
			return nil, err
		}
	}
	for _, who := range q.Users {
		user, err := o.knownUser(who)
		if err != nil {
			return nil, fmt.Errorf("%.64q: %w", who, err)
		}
		o.addLostUser(l, user)
	}
	for _, id := range q.Devices {
		if err := o.addLostDevice(l, id); err != nil {
			return nil, err
		}
	}
	if len(l.keys.Own)+len(l.keys.Tickets) == 0 {
		return nil, &chat.Plain{Text: "nothing is left to revoke", Is: chat.ErrState}
	}
	return l, nil
}

func (o *Office) addLostNode(l *loss, who string, keepUser bool) error {
	found, keys, err := o.findRevocationTarget(NewRevocation{Kind: RevokeNode, Who: who})
	if err != nil {
		return err
	}
	if l.node, err = identity.ParseNodeID(found.ID); err != nil {
		return err
	}
	l.addKeys(keys)
	node, _ := o.Roster.Node(l.node)
	user, name := o.issuedFor(node)
	l.Node, l.NodeID = cmp.Or(name, found.Name), found.ID
	if keepUser {
		l.kept = user
	} else {
		o.addLostUser(l, user)
	}
	return nil
}

// issuedFor returns the user with whose join link a node was made, even a revoked one.
func (o *Office) issuedFor(n roster.Node) (user identity.UserID, name string) {
	if len(n.Subject) != len(user) || !o.Roster.Met(identity.UserID(n.Subject)) {
		return user, ""
	}
	name, _ = o.Roster.Heard(identity.UserID(n.Subject))
	return identity.UserID(n.Subject), name
}

// addLostUser adds a user to l, unless the user is in l or already revoked.
func (o *Office) addLostUser(l *loss, user identity.UserID) {
	keys := o.Roster.UserKeys(user)
	if len(keys.Own)+len(keys.Tickets) == 0 || slices.Contains(l.users, user) {
		return
	}
	name, _ := o.Roster.Heard(user)
	l.users = append(l.users, user)
	l.Names = append(l.Names, cmp.Or(name, user.String()))
	l.addKeys(keys)
}

func (o *Office) addLostDevice(l *loss, text string) error {
	id, err := identity.ParseDeviceID(text)
	d, ok := o.Roster.Device(id)
	if err != nil || !ok {
		return &chat.Plain{Text: "no valid device has that id; outrider user credentials NAME lists them", Is: chat.ErrNotFound}
	}
	if slices.Contains(l.users, d.User) || slices.Contains(l.keys.Own, d.Key) {
		return nil
	}
	l.Devices = append(l.Devices, id.String())
	l.keys.Own = append(l.keys.Own, d.Key)
	// Messages to a valid user without a device would wait for keys that never come.
	if !slices.ContainsFunc(o.Roster.Devices(d.User), func(other roster.Device) bool { return !slices.Contains(l.keys.Own, other.Key) }) {
		return &chat.Plain{Text: "that is the user's last device; revoke the user instead: outrider revoke user NAME", Is: chat.ErrState}
	}
	return nil
}
