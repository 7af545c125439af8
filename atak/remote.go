package atak

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/internal/hq"
)

// RemoteSpace is the space of the personal items in which gateways list a TAK server's people for
// a user, one callsign per line.
const RemoteSpace = "tak-contacts"

const (
	remotePrefix = "tak." // of the PersonID and ConversationID of a RemoteContact
	remoteSuffix = " (not end-to-end)"
)

// A RemoteContact is a person at an outside TAK server. Messages to and from them travel in the
// direct chat with a gateway user.
type RemoteContact struct {
	Callsign string
	Gateway  Person
}

// Person returns the contact as clients see it. The result is the same for every gateway.
func (r RemoteContact) Person() Person {
	id := remotePrefix + hex.EncodeToString([]byte(strings.ToLower(r.Callsign)))
	return Person{ID: PersonID(id), In: ConversationID(id), Name: r.Callsign + remoteSuffix}
}

// Address returns a text or file name in the form that the gateway forwards to the contact.
func (r RemoteContact) Address(text string) string { return hq.Address(r.Callsign, text) }

// IsRemote reports whether a conversation is that of a RemoteContact's Person.
func IsRemote(in ConversationID) bool { return strings.HasPrefix(string(in), remotePrefix) }

// RemoteContacts returns the contacts that the gateways have listed in items of RemoteSpace. Each
// is reached through the gateway that has listed it last.
func RemoteContacts(items []Item, gateways []PersonID) (out []RemoteContact) {
	listed := map[string]bool{}
	for _, it := range slices.SortedFunc(slices.Values(items), func(a, b Item) int { return b.Changed.Compare(a.Changed) }) {
		if it.Deleted || it.Mine || !it.Personal || !slices.Contains(gateways, it.Author.ID) {
			continue
		}
		for line := range strings.Lines(string(it.Body)) {
			callsign := hq.Label(line)
			if key := strings.ToLower(callsign); key != "" && !listed[key] && len(out) < hq.MaxContacts {
				listed[key] = true
				out = append(out, RemoteContact{callsign, it.Author})
			}
		}
	}
	return out
}

// AsRemote converts a message in the direct chat with a gateway to one with the RemoteContact
// that it names. It returns any other message unchanged, and false.
func (m Message) AsRemote() (Message, bool) {
	addressed := &m.Text
	if m.Kind == Package {
		addressed = &m.File.Name
	}
	callsign, rest, ok := hq.SplitAddress(*addressed)
	if !ok || m.Group.In != "" || m.Recalled {
		return m, false
	}
	*addressed = rest
	m.Peer = RemoteContact{Callsign: callsign}.Person()
	return m, true
}

// A gatewayPolicy is a User who knows the policy option tak-gateway.
type gatewayPolicy interface {
	// Gateways returns the users who may connect a user to a TAK server.
	Gateways(of PersonID) []PersonID
}

func gatewaysOf(u User, of PersonID) []PersonID {
	if policy, ok := u.(gatewayPolicy); ok {
		return policy.Gateways(of)
	}
	return nil
}

// showRemote reports whether a track is one of the user's gateways' report of a RemoteContact. If
// so, it shows the track as that contact's position. See directory.moved for newcomer.
func (dir *directory) showRemote(ctx context.Context, author PersonID, e cot.Event, newcomer board.Screen) bool {
	if e.Find(hq.ContactMark) == nil || !slices.Contains(gatewaysOf(dir.user, dir.self.ID), author) {
		return false
	}
	who := RemoteContact{Callsign: hq.Label(e.Callsign())}.Person()
	people, _ := dir.user.People(ctx) // on error, the track stays a map object
	if !slices.Contains(people, who) {
		return false
	}
	at := positionOf(e)
	at.Callsign = ""                        // the contact's name carries the warning
	if len(dir.people.Teams(who.ID)) == 0 { // the track may have come as an object, before the list of contacts
		for _, c := range dir.people.Desk.Screens() {
			if c.Device() != e.UID {
				c.Show(dir.people.TakeOff(e.UID, e.Type))
			}
		}
	}
	at.Team = cmp.Or(at.Team, defaultTeam)
	dir.people.Moved(ctx, who.onMap(), at, newcomer)
	return true
}
