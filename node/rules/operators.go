package rules

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/warden"
	"outrider/offline/policy"
)

// formerOperatorGroup is the security group in which the setup page of release 4 kept the operators.
const formerOperatorGroup = "node-operators"

var reaches = map[string]policy.Reach{wire.OperatesAny: policy.AnyNode, wire.OperatesInvited: policy.InvitedNode, wire.OperatesNone: policy.NoNode}

// reachPhrases follow the names of the users who get a reach.
var reachPhrases = map[policy.Reach]string{
	policy.AnyNode:     "may operate every node on which they have an account",
	policy.InvitedNode: "may operate the node that was set up with their invitation, if that granted it",
	policy.NoNode:      "may operate no node",
}

var (
	errOperatorRole  = &chat.Plain{Text: "only an admin with all roles may choose node operators; outrider admin list shows who may", Is: chat.ErrRole}
	errOperatorToken = &chat.Plain{Text: "no token may let users operate their node; use the password", Is: chat.ErrRole}
)

// operatorKeeper is an optional interface of Configs, for the list of node operators.
type operatorKeeper interface {
	Operators(context.Context) (wire.Operators, error)
	ChangeOperators(context.Context, wire.OperatorChange) (wire.ChangedOperators, error)
}

func operatorRoutes(k operatorKeeper) (t httpd.Table) {
	t.Handle("GET /v1/network/operators", httpd.Monitors, httpd.JSON(func(r *httpd.Request) (any, error) {
		return k.Operators(r.Context())
	})).Describe(httpd.Doc{
		Summary: "List node operators", Response: wire.Operators{},
		Text: "Returns `operators` by name. `operates` is `any` (every node on which the person has an account), `none` or `invited`. " +
			"`invited` covers the `nodes` that were set up with the person's invitation; one that is not `reported` has not said " +
			"whether the invitation granted that. `groups` are the person's security groups with the option `may-operate`. " +
			"`convertible` names the group in which release 4 kept the operators, while it exists.",
	})
	t.Handle("POST /v1/network/operators", httpd.Admins, httpd.Posted(k.ChangeOperators)).Describe(httpd.Doc{
		Summary: "Choose node operators", Request: wire.OperatorChange{}, Response: wire.ChangedOperators{},
		Text: "Takes `names` (or ids), `operates` and the `admin_password` of a full admin, and sends the decision over the mesh. " +
			"It changes nobody's security groups. `convert`, in place of the first two, lists the operators of that security group as " +
			"`any` and withdraws the group. `dry_run` needs no password and changes nothing. Returns `names`, and `changes` as sentences.",
	})
	return t
}

// Operators lists the people who may operate a node from the web app, or are barred from that.
func (d Service) Operators(context.Context) (out wire.Operators, err error) {
	if d.Roster == nil {
		return out, configError(ErrNoRootYet)
	}
	st, nodes := d.Rules.State(), d.invitedNodes()
	out.Operators = []wire.Operator{}
	for _, id := range d.everybody() {
		o := wire.Operator{UserID: id.String(), Name: d.nameOf(id), Operates: wire.OperatesNone, Groups: operatingGroups(st, id), Nodes: nodes[id]}
		switch reach := st.Reach(id); {
		case reach == policy.AnyNode, reach == policy.InvitedNode && len(o.Groups) > 0:
			o.Operates = wire.OperatesAny
		case reach == policy.InvitedNode && len(o.Nodes) == 0:
			continue
		case reach == policy.InvitedNode:
			o.Operates = wire.OperatesInvited
		}
		out.Operators = append(out.Operators, o)
	}
	if slices.ContainsFunc(st.Groups, func(g policy.Group) bool { return g.Group == formerOperatorGroup && g.Switches.MayOperate }) {
		out.Convertible = formerOperatorGroup
	}
	return out, nil
}

// operatingGroups returns the security groups whose option may-operate applies to a user.
func operatingGroups(st policy.State, user identity.UserID) (names []string) {
	for _, g := range st.Groups {
		if operatesThrough(g, user) {
			names = append(names, g.Group)
		}
	}
	return names
}

func operatesThrough(g policy.Group, user identity.UserID) bool {
	return policy.State{Groups: []policy.Group{g}}.MayOperate(user)
}

// invitedNodes returns the nodes that were set up with each user's invitation, except those that
// have reported that it granted nothing.
func (d Service) invitedNodes() map[identity.UserID][]wire.OperatedNode {
	byUser := map[identity.UserID][]wire.OperatedNode{}
	for _, n := range d.Roster.Nodes() {
		node := wire.OperatedNode{ID: n.ID.String(), Name: n.ID.Short()}
		var user identity.UserID
		if d.Reported != nil {
			node.Name, user, node.Reported = d.Reported(n.ID)
		}
		if !node.Reported {
			copy(user[:], n.Subject)
		}
		if !d.Rules.isGuest(user) {
			byUser[user] = append(byUser[user], node)
		}
	}
	return byUser
}

// ChangeOperators signs the next version of the list of node operators, and sends it over the mesh.
func (d Service) ChangeOperators(ctx context.Context, in wire.OperatorChange) (out wire.ChangedOperators, err error) {
	defer func() { err = configError(err) }()
	if err := checkOperatorChange(in); err != nil {
		return out, err
	}
	if err := d.checkCanIssue(); err != nil {
		return out, err
	}
	if warden.ByToken(ctx) {
		return out, errOperatorToken
	}
	drafts, out, err := d.draftOperators(in)
	out.DryRun = in.DryRun
	if err != nil || in.DryRun {
		return out, err
	}
	admin, err := d.Admin(ctx, []byte(in.AdminPassword))
	if err != nil {
		return out, err
	}
	if limited(admin.Cert) {
		return out, errOperatorRole
	}
	return out, d.pushAll(drafts, admin)
}

func checkOperatorChange(in wire.OperatorChange) error {
	_, knownReach := reaches[in.Operates]
	switch {
	case len(in.AdminPassword) > httpd.MaxPassword:
		return httpd.BadRequest("a password has at most %d bytes", httpd.MaxPassword)
	case in.Convert != "" && (len(in.Names) > 0 || in.Operates != ""):
		return httpd.BadRequest("convert goes without names and operates")
	case in.Convert != "":
		return policy.CheckName(in.Convert)
	case len(in.Names) == 0 || len(in.Names) > maxGroupMembers || !knownReach:
		return httpd.BadRequest("give 1 to %d names, and as operates any, invited or none", maxGroupMembers)
	}
	return nil
}

// draftOperators returns the versions that a change needs. The list comes first, so that an
// interrupted conversion takes the right from nobody.
func (d Service) draftOperators(in wire.OperatorChange) (drafts []draft, out wire.ChangedOperators, err error) {
	list, err := d.draftList()
	if err != nil {
		return nil, out, err
	}
	if in.Convert != "" {
		return d.draftConversion(list, in.Convert)
	}
	out, err = d.setReach(&list.config, in.Names, reaches[in.Operates])
	return []draft{list}, out, err
}

// draftList returns the next version of the list of node operators, with the decisions known here.
func (d Service) draftList() (list draft, err error) {
	issued, err := d.loadIssued()
	if err != nil {
		return list, err
	}
	list.from = d.versions(issued, policy.OperatorList)
	base := policy.Base(list.from)
	if base.Sequence > 0 && !base.Withdrawn {
		return list, &chat.Plain{Text: "a security group has the reserved name " + policy.OperatorList + "; withdraw it first", Is: chat.ErrState}
	}
	list.config = policy.Config{
		Group: policy.OperatorList, Sequence: d.highestSequence(issued, policy.OperatorList) + 1, NotBefore: d.Clock.Now(),
		Pushed: true, Withdrawn: true, Switches: policy.Allowed, Operators: base.Operators,
	}
	return list, nil
}

// ReinviteOperator reports whether an existing user will operate the node that is set up with a new
// invitation, given whether the invitation grants that. If it does not, a revoked user is first
// removed as an operator, so that the new keys do not bring back a right that ended with the old ones.
func (d Service) ReinviteOperator(admin home.Signer, user identity.UserID, granted bool) (operates bool, err error) {
	st := d.Rules.State()
	if granted {
		return st.Reach(user) != policy.NoNode, nil
	}
	st.InvitedOperator = identity.UserID{}
	operates = st.MayOperate(user)
	keepsOldNode := st.Reach(user) == policy.InvitedNode && len(d.invitedNodes()[user]) > 0
	hadRight := operates || keepsOldNode
	if !hadRight || !d.Roster.Revoked(user) || limited(admin.Cert) {
		return operates, nil
	}
	list, err := d.draftList()
	if err != nil {
		return false, err
	}
	list.config.SetReach(user, policy.NoNode)
	return false, d.pushAll([]draft{list}, admin)
}

// standsInForList reports whether a new security group begins with the option may-operate. Release 4
// made the former group during setup, so scripts add people to it and expect them to operate.
func (d Service) standsInForList(issued issuedFile, group string) bool {
	if group != formerOperatorGroup {
		return false
	}
	list := policy.Base(d.versions(issued, policy.OperatorList)).Operators
	return slices.ContainsFunc(list, func(o policy.Operator) bool { return o.Reach == policy.AnyNode })
}

// setReach gives the named users a reach in list, and describes the result.
func (d Service) setReach(list *policy.Config, names []string, reach policy.Reach) (out wire.ChangedOperators, err error) {
	var notes []string
	for _, who := range names {
		user, err := d.findUser(who)
		if err != nil {
			return out, err
		}
		name := d.nameOf(user)
		if reach == policy.AnyNode && d.Rules.isGuest(user) {
			return out, &chat.Plain{Text: fmt.Sprintf("%q is a guest, and guests operate no node; nothing was changed", name), Is: chat.ErrInvalid}
		}
		list.SetReach(user, reach)
		out.Names = append(out.Names, name)
		for _, group := range operatingGroups(d.Rules.State(), user) {
			switch reach {
			case policy.InvitedNode:
				notes = append(notes, fmt.Sprintf("As a member of the group %s, %s still operates every node on which they have an account.", group, name))
			case policy.NoNode:
				notes = append(notes, fmt.Sprintf("Nodes of release 4 still let %s operate them, as a member of the group %s.", name, group))
			}
		}
	}
	out.Changes = append([]string{sentence(reachPhrases[reach], out.Names)}, notes...)
	return out, nil
}

// draftConversion adds a security group's operators to list, and withdraws the group.
func (d Service) draftConversion(list draft, name string) (drafts []draft, out wire.ChangedOperators, err error) {
	withdrawal := draft{request: NewConfig{Group: name, Withdraw: true}}
	withdrawal.config, withdrawal.from, err = d.nextConfig(withdrawal.request)
	if err != nil {
		return nil, out, err
	}
	group := policy.Base(withdrawal.from)
	if err := checkConvertible(group); err != nil {
		return nil, out, err
	}
	listed := policy.State{Operators: list.config.Operators}
	out.Names = []string{}
	for _, user := range d.everybody(group.Members) {
		if operatesThrough(group, user) && !d.Roster.Revoked(user) && listed.Reach(user) != policy.NoNode {
			list.config.SetReach(user, policy.AnyNode)
			out.Names = append(out.Names, d.nameOf(user))
		}
	}
	seen, err := d.previewChanges(withdrawal.config, list.config)
	if len(out.Names) > 0 {
		out.Changes = []string{sentence(reachPhrases[policy.AnyNode]+", as before", out.Names)}
	}
	out.Changes = slices.Concat(out.Changes, seen.Sentences, d.enteredRooms(withdrawal.config, group.Members),
		[]string{"Nodes of release 4 know only the group: they lose these operators until they are updated."})
	return []draft{list, withdrawal}, out, err
}

// checkConvertible refuses a group whose withdrawal would end more than its members' options.
func checkConvertible(g policy.Group) error {
	switch {
	case !g.Switches.MayOperate:
		return &chat.Plain{Text: fmt.Sprintf("the group %s has no operators; nothing was changed", g.Group), Is: chat.ErrState}
	case !g.Compliance.IsZero() || len(g.Rooms)+len(g.NetworkRooms) > 0:
		return &chat.Plain{Text: fmt.Sprintf("the group %s also names rooms or the archive user, which would end with it; nothing was changed", g.Group), Is: chat.ErrState}
	}
	return nil
}

// enteredRooms says who of a withdrawn group's members will read the rooms of the group "default".
func (d Service) enteredRooms(withdrawal policy.Config, members []identity.UserID) (sentences []string) {
	after := stateWith(d.Rules.State(), withdrawal)
	var names []string
	for _, user := range members {
		if slices.Contains(after.Policy(user).Groups, policy.Default) {
			names = append(names, d.nameOf(user))
		}
	}
	if len(names) == 0 {
		return nil
	}
	for _, title := range inForce(after, policy.Default).Rooms {
		sentences = append(sentences, sentence(fmt.Sprintf("will join the room %q", title), names))
	}
	return sentences
}
