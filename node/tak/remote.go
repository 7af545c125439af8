package tak

import (
	"context"
	"slices"
	"strings"

	"outrider/atak"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
)

// To the bridge, a person at an outside TAK server is a user like any other. This file converts
// between that view and the direct chat with a gateway user, in which the messages travel.

// gatewaysOf returns the users who may connect a user to a TAK server. A bot has none, because it
// might answer a gateway's notices for ever.
func (d *Deps) gatewaysOf(user identity.UserID) (out []atak.PersonID) {
	if d.Options == nil {
		return nil
	}
	options := d.Options(user)
	if options.TAKGateways == "" || options.NoATAK || options.Bot {
		return nil
	}
	for id := range strings.SplitSeq(options.TAKGateways, ",") {
		out = append(out, atak.PersonID(id))
	}
	return out
}

// Gateways returns the users who may connect a user to a TAK server.
func (u *account) Gateways(of atak.PersonID) []atak.PersonID {
	id, err := identity.ParseUserID(string(of))
	if err != nil {
		return nil
	}
	gateways := u.bridge.node.gatewaysOf(id)
	if gateways == nil || !u.bridge.inGoodStanding(id) || u.bridge.allowed(id) != nil {
		return nil
	}
	return gateways
}

// remoteContacts returns the people whom a user's gateways have listed.
func remoteContacts(ctx context.Context, s *users.Session, gateways []atak.PersonID) ([]atak.RemoteContact, error) {
	if len(gateways) == 0 {
		return nil, nil
	}
	list, err := s.Talk().Items().List(ctx, atak.RemoteSpace, "")
	items := make([]atak.Item, len(list))
	for i, it := range list {
		items[i] = itemOf(it)
	}
	return atak.RemoteContacts(items, gateways), err
}

// withRemote appends the user's remote contacts to people.
func (u *account) withRemote(ctx context.Context, people []atak.Person) ([]atak.Person, error) {
	remote, err := remoteContacts(ctx, u.session, u.bridge.node.gatewaysOf(u.id))
	for _, r := range remote {
		people = append(people, r.Person())
	}
	return people, u.failed(err)
}

var errRemote = &atak.Forbidden{Rule: "people at a TAK server get only direct texts, files and calls for help, each while your policy allows it; put map objects in a data package"}

// route is address for a text or a file. For a remote contact it returns the chat with the
// gateway, and adds the contact's callsign to the text or file name.
func (u *account) route(ctx context.Context, to atak.ConversationID, text *string) (identity.Conversation, error) {
	if !atak.IsRemote(to) {
		return u.address(to)
	}
	remote, err := remoteContacts(ctx, u.session, u.bridge.node.gatewaysOf(u.id))
	if err != nil {
		return identity.Conversation{}, u.failed(err)
	}
	i := slices.IndexFunc(remote, func(r atak.RemoteContact) bool { return r.Person().In == to })
	if i < 0 {
		return identity.Conversation{}, errRemote
	}
	*text = remote[i].Address(*text)
	return u.address(remote[i].Gateway.In)
}

// viewOf is messageOf for one reader. A message to a remote contact counts as delivered only once
// the gateway has confirmed that the contact's device has it. former lists the reader's earlier
// gateways, so that a change of policy does not turn such a message into a delivered one.
func (b *Bridge) viewOf(reader identity.UserID, m chat.Message, former ...atak.PersonID) atak.Message {
	plain := agedMessageOf(m, b.node.Now())
	remote, addressed := plain.AsRemote()
	if !addressed {
		return plain
	}
	gateways := b.node.gatewaysOf(reader)
	if m.Out {
		gateways = append(gateways, former...)
		remote.Delivered = m.Fetched || remote.Read
	}
	if slices.Contains(gateways, plain.Peer.ID) || m.Reason.Code == "at_gateway" {
		return remote
	}
	return plain
}

// formerGateways returns all who have listed contacts for the user.
func (u *account) formerGateways(ctx context.Context) (out []atak.PersonID) {
	items, _ := u.Items(ctx, atak.RemoteSpace, "") // if the history cannot be read, the caller fails too
	for _, it := range items {
		out = append(out, it.Author.ID)
	}
	return out
}

func changesRemoteContacts(u chat.Update) bool {
	return u.Kind == chat.UpdatePolicy || u.Kind == chat.UpdateItem && u.Item != nil && u.Item.Space == atak.RemoteSpace
}
