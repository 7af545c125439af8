package admin

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/identity/credentials"
	"outrider/offline/roster"
	"outrider/offline/typed"
)

// finalCertificates issues the certificates with which an admin confirms an enrolment (the use
// of a join link). The nodes' certificates come first, so that a confirmed user always has a
// confirmed node.
func (o *Office) finalCertificates(a home.Signer, e roster.Enrolment, users, nodes []identity.Certificate) (out []roster.Object, err error) {
	now := o.Clock.Now()
	for _, c := range slices.Concat(nodes, users) {
		if !o.Roster.MayCertify(a.Cert, c) {
			return nil, May(a, identity.RoleAdmin)
		}
		x, err := o.certifier.Certify(a, roster.Place{Cert: c, Provisional: true, Guest: e.Delegate.Guest()}, now)
		if err != nil {
			return nil, err
		}
		out = append(out, x)
	}
	return out, nil
}

// Enrolments lists the join links that are unused or await an admin's decision. It works on any
// node. On the node where a link was used, the field Here marks that node's own keys, so that
// the user can read them out to the admin.
func (o *Office) Enrolments(context.Context) ([]Enrolment, error) {
	keys := o.Home.HostedKeys()
	var out []Enrolment
	for _, e := range o.pendingEnrolments() {
		x := Enrolment{Subject: identity.UserID(e.Subject).String(), Name: e.Name, State: EnrolmentWaiting, Ends: e.Delegate.NotAfter}
		for _, c := range e.Users {
			x.Users = append(x.Users, Enrolled{ID: keyName(c.Key), Here: slices.Contains(keys, c.Key)})
		}
		for _, c := range e.Nodes {
			x.Nodes = append(x.Nodes, Enrolled{ID: c.NodeID().String(), Here: c.NodeID() == o.Home.ID()})
		}
		switch {
		case len(e.Users) > 1 || len(e.Nodes) > 1:
			x.State = EnrolmentConflict
		case len(e.Users)+len(e.Nodes) == 0:
			x.State = EnrolmentUnused
		}
		out = append(out, x)
	}
	return out, nil
}

// pendingEnrolments lists the open join links, and the resets that have expired unconfirmed.
func (o *Office) pendingEnrolments() []roster.Enrolment {
	out := o.Roster.Enrolments()
	for _, u := range o.Roster.Users() {
		if e, found := o.Roster.ExpiredReset(u.ID); found {
			out = append(out, e)
		}
	}
	return out
}

// hostsExpiredReset reports whether a user's keys on this node are new ones that have expired unconfirmed.
func (o *Office) hostsExpiredReset(user identity.UserID) bool {
	e, _ := o.Roster.ExpiredReset(user)
	return slices.ContainsFunc(e.Users, func(c identity.Certificate) bool { return slices.Contains(o.Home.HostedKeys(), c.Key) })
}

// keyName formats a key's id for reading aloud, as 16 hexadecimal digits.
func keyName(k identity.PublicKey) string {
	id := k.ID()
	return hex.EncodeToString(id[:])
}

// Accept confirms an enrolment by issuing its final certificates. This closes the join link. A
// later use of the link is refused, and causes no conflict that would block the confirmed user.
func (o *Office) Accept(ctx context.Context, q Acceptance) (Admitted, error) {
	e, err := o.findEnrolment(q.Who)
	if err != nil {
		return Admitted{}, err
	}
	if credentials.LimitedToken(ctx) && (len(e.Users) > 1 || len(e.Nodes) > 1) {
		return Admitted{}, credentials.NotByToken("decide who owns a join link that was used twice")
	}
	if _, expired := o.Roster.ExpiredReset(e.Subject); expired && credentials.LimitedToken(ctx) {
		return Admitted{}, credentials.NotByToken("give a user new keys")
	}
	users, nodes, err := chooseCertificates(e, q)
	if err != nil {
		return Admitted{}, err
	}
	a, err := o.KeyFor(ctx, q.AdminPassword, identity.RoleIssue)
	if err != nil {
		return Admitted{}, Sorted(err)
	}
	return o.confirm(a, e, users, nodes)
}

// findEnrolment returns the enrolment of the user with the given name or id. It ignores unused
// links. If the user has used several links, it returns the newest, which outranks the others.
func (o *Office) findEnrolment(who string) (found roster.Enrolment, err error) {
	matches := func(e roster.Enrolment) bool {
		return identity.UserID(e.Subject).String() == who || typed.SameName(e.Name, who)
	}
	var ids []string
	for _, e := range slices.Concat(o.pendingEnrolments(), o.undecidedEnrolments()) {
		id := identity.UserID(e.Subject).String()
		if !matches(e) || len(e.Users)+len(e.Nodes) == 0 {
			continue
		}
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
		if len(ids) == 1 && (len(found.Users)+len(found.Nodes) == 0 || e.Delegate.Generation > found.Delegate.Generation) {
			found = e
		}
	}
	switch {
	case len(ids) == 0:
		return found, fmt.Errorf("admin: admit: nothing is pending for that name or id; see outrider admit list: %w", chat.ErrNotFound)
	case len(ids) > 1:
		return found, fmt.Errorf("admin: admit: %d people have that name, give the id of the one you mean (%s): %w", len(ids), strings.Join(ids, ", "), chat.ErrState)
	}
	return found, nil
}

// undecidedEnrolments lists the users and nodes that were admitted by a join link and that no
// admin has confirmed: those that were confirmed automatically, and those whose provisional
// certificates have expired. An admin can still accept or refuse them.
func (o *Office) undecidedEnrolments() (out []roster.Enrolment) {
	bySubject := map[[identity.SubjectSize]byte]*roster.Enrolment{}
	for _, p := range o.Roster.Places() {
		if len(p.Origin) < 2 || len(p.Cert.Subject) != identity.SubjectSize {
			continue
		}
		id := [identity.SubjectSize]byte(p.Cert.Subject)
		if bySubject[id] == nil {
			bySubject[id] = &roster.Enrolment{Subject: id, Name: p.Name, Delegate: p.Origin[1]}
		}
		if p.Cert.Class == identity.ClassNode {
			bySubject[id].Nodes = append(bySubject[id].Nodes, p.Cert)
		} else {
			bySubject[id].Users = append(bySubject[id].Users, p.Cert)
		}
	}
	for _, e := range bySubject {
		out = append(out, *e)
	}
	return out
}

// chooseCertificates selects the user and node certificates to confirm. If more than one user
// key or node was made with the link, the request must name the right one.
func chooseCertificates(e roster.Enrolment, q Acceptance) (users, nodes []identity.Certificate, err error) {
	for _, c := range e.Users {
		if q.UserKey == "" || keyName(c.Key) == q.UserKey {
			users = append(users, c)
		}
	}
	for _, c := range e.Nodes {
		if q.Node == "" || c.NodeID().String() == q.Node {
			nodes = append(nodes, c)
		}
	}
	switch {
	case len(users) > 1 || len(nodes) > 1:
		return nil, nil, fmt.Errorf("admin: admit: the link was used more than once: ask the person which key and node outrider admit list marks as theirs, and name both: %w", chat.ErrState)
	case q.UserKey != "" && len(users) == 0, q.Node != "" && len(nodes) == 0:
		return nil, nil, fmt.Errorf("admin: admit: no such user key or node was made with this link: %w", chat.ErrNotFound)
	}
	return users, nodes, nil
}

// confirm issues and publishes the final certificates of users and nodes.
func (o *Office) confirm(a home.Signer, e roster.Enrolment, users, nodes []identity.Certificate) (Admitted, error) {
	if o.Clock.Suspect() {
		return Admitted{}, Sorted(ErrClockWrong)
	}
	objects, err := o.finalCertificates(a, e, users, nodes)
	if err == nil {
		err = o.publish(objects...)
	}
	if err != nil {
		return Admitted{}, Sorted(err)
	}
	return Admitted{Users: len(users), Nodes: len(nodes)}, nil
}

// Refuse revokes a link and everything that was made with it.
func (o *Office) Refuse(ctx context.Context, who string, password []byte) (Revoked, error) {
	e, err := o.findEnrolment(who)
	if err != nil {
		return Revoked{}, err
	}
	a, err := o.KeyFor(ctx, password, identity.RoleRevoke)
	if err != nil {
		return Revoked{}, Sorted(err)
	}
	k := roster.Keys{Own: []identity.PublicKey{e.Delegate.Key}}
	for _, c := range append(slices.Clone(e.Users), e.Nodes...) {
		if c.NodeID() == o.Home.ID() && c.Class == identity.ClassNode {
			return Revoked{}, fmt.Errorf("admin: refuse: %w: %w", ErrRevokeSelf, chat.ErrInvalid)
		}
		k.Own = append(k.Own, c.Key)
	}
	generation, err := o.revokeKeys(ctx, a, k)
	return Revoked{Kind: RevokeUser, ID: identity.UserID(e.Subject).String(), Name: e.Name, Generation: generation}, Sorted(err)
}
