package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// maxNamed is the most names that one sentence lists.
const maxNamed = 20

// consequences collects the warnings that an admin sees about a revocation.
type consequences []wire.Consequence

func (c *consequences) add(code, next, format string, args ...any) {
	*c = append(*c, wire.Consequence{Code: code, Text: fmt.Sprintf(format, args...), Next: next})
}

// consequences lists the effects of revoking l, as far as this node knows them.
func (s Losses) consequences(ctx context.Context, l *loss) consequences {
	c, state := consequences{}, s.Policies()
	for i, user := range l.users {
		c.addForUser(s.Office, state, user, l.Names[i])
	}
	if len(l.users) > 0 {
		c.add("held_back", "", "A revoked user's messages and room changes are held back on nodes that they have not reached yet. "+
			"Admins cannot see other groups and rooms: their members should check who still moderates them.")
	}
	if len(l.Devices) > 0 {
		c.add("device", "", "Nothing more is encrypted for a revoked device. If its user was logged in there, or the password is known, revoke the user instead.")
	}
	if !l.node.IsZero() {
		c.addForNode(s.Office.Roster, l, s.Agreements(ctx))
		if s.Gateways != nil {
			c.addForCore(l.node, s.Gateways())
		}
		c.addForSecrets(l)
		c.addForRemainingUsers(s.Office, state, l)
	}
	return c
}

func (c *consequences) addForUser(o *Office, state policy.State, user identity.UserID, name string) {
	var rooms []string
	in := state.Policy(user).Groups
	for _, g := range state.Groups {
		if g.Compliance == user {
			c.add("archive", "outrider policy set "+shellWord(g.Group)+" --compliance NAME",
				"%s is the archive user. No archived message can be sent, not even FLASH, until you name another or none.", name)
		}
		rooms = append(rooms, g.NetworkRooms...)
		if slices.Contains(in, g.Group) {
			rooms = append(rooms, g.Rooms...)
		}
	}
	if o.Home.Hosts(user) {
		c.add("own_user", "", "%s is a user of this admin node.", name)
	}
	if n := len(o.Roster.Devices(user)); n > 1 {
		c.add("other_devices", "outrider user credentials "+shellWord(name), "%s has %d devices, and all of them end.", name, n)
	} else if n := len(o.Roster.NodesOf(user)); n > 1 {
		c.add("other_devices", "", "%s has joined with %d nodes, and is revoked on all of them.", name, n)
	}
	if len(rooms) > 0 {
		c.add("rooms", "", "%s leaves the default rooms %s.", name, joinNames(rooms))
	}
	c.add("user", "outrider user add "+shellWord(name)+" --again", "%s cannot send or receive without a new join link.", name)
}

func (c *consequences) addForNode(r *roster.Roster, l *loss, with wire.Agreements) {
	if slices.ContainsFunc(r.Admins(), func(a roster.Admin) bool { return !a.Removed && slices.Contains(a.Boards, l.node) }) {
		c.add("admin", "outrider admin remove WHO", "The node holds an admin key, which only the network's recovery phrase can remove.")
	}
	if slices.ContainsFunc(r.Renewers(), func(by identity.Certificate) bool { return by.Key == l.node.PublicKey() }) {
		c.add("renewals", "", "The node no longer renews certificates. Those that it has renewed are issued again.")
	}
	for _, a := range with.Agreements {
		if a.Ours.Border == l.NodeID {
			c.add("agreement", "outrider federation offer", "The node is the gateway to the network %s. That agreement ends.", a.Name)
		}
	}
	c.add("node", "", "Other nodes reject the node, and it does not get the new network secret. Messages that only it holds are lost.")
}

// addForCore covers the node's access to a core. Only the gateways of the admin's own unit are known.
func (c *consequences) addForCore(lost identity.NodeID, gateways []identity.NodeID) {
	switch {
	case !slices.Contains(gateways, lost):
	case len(gateways) == 1:
		c.add("only_gateway", "outrider core provision add NAME",
			"The node is this unit's only gateway. Nothing reaches the core or other sites, not even this revocation, until another node has a backhaul.")
	default:
		c.add("gateway", "", "The node is one of this unit's %d gateways. The others take over its work.", len(gateways))
	}
	c.add("core", "outrider core provision remove NAME",
		"If the node had credentials for a core, the core refuses them once another gateway brings this revocation, and a unit with no other gateway is cut off. "+
			"Have the core's operator remove them too: the core cannot recognise credentials that were unused, or used only by release 3 or earlier.")
}

// addForSecrets lists what the node held that no revocation can end.
func (c *consequences) addForSecrets(l *loss) {
	c.add("phone_cas", "", `Phones still trust the node. Tell everybody who used it to remove the certificate "Outrider page of outrider-%.6s" and any named "Outrider pages", `+
		"to delete its server connection and CA in their TAK app, and to forget its Wi-Fi network.", l.NodeID)
	c.add("held", "", "The node held the list of users and nodes, the policies, and any passwords for its hotspot, proxies and TAK feeds. Change those passwords wherever else they are used.")
}

// addForRemainingUsers warns about users who are not revoked but may have keys on the lost
// node. Certificates tie a node only to the user whose join link made it, not to users who came
// by a setup code or a recovery phrase.
func (c *consequences) addForRemainingUsers(o *Office, state policy.State, l *loss) {
	var unplaced []string
	for _, u := range o.Roster.Users() {
		if slices.Contains(l.users, u.ID) {
			continue
		}
		devices := slices.DeleteFunc(o.Roster.Devices(u.ID), func(d roster.Device) bool { return slices.Contains(l.keys.Own, d.Key) })
		nodes := slices.DeleteFunc(o.Roster.NodesOf(u.ID), func(n identity.NodeID) bool { return n == l.node })
		if o.Home.Hosts(u.ID) && !slices.Contains(nodes, o.Home.ID()) {
			nodes = append(nodes, o.Home.ID())
		}
		switch {
		case len(devices) <= len(nodes):
		case u.ID == l.kept && len(devices) == len(o.Roster.Devices(u.ID)):
			c.add("kept_device", "outrider user credentials "+shellWord(u.Name), "%s is not revoked. Messages are still encrypted for their device on the node until you revoke it.", u.Name)
		case u.ID == l.kept:
		case slices.Contains(state.ComplianceReaders(), u.ID):
			unplaced = append(unplaced, u.Name+" (archive user)")
		default:
			unplaced = append(unplaced, u.Name)
		}
	}
	if len(unplaced) > 0 {
		c.add("unplaced", "outrider revoke user NAME", "These users have keys on an unknown node, and must be revoked too if it is this one: %s.", joinNames(unplaced))
	}
}

// joinNames sorts names and lists at most maxNamed distinct ones.
func joinNames(names []string) string {
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}

// shellWord quotes a name for a command that the admin may paste.
func shellWord(name string) string {
	if strings.ContainsFunc(name, func(r rune) bool { return r != '-' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}
	return name
}
