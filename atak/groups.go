package atak

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"outrider/atak/cot"
	"outrider/offline/typed"
)

// The folders in which a client keeps its chats.
const (
	rootFolder   = "RootContactGroup"
	teamsFolder  = "TeamGroups"
	groupsFolder = "UserGroups"
)

// allChat is the chat that every client has, and oldAllChat its name in old ones.
const allChat, oldAllChat = "All Chat Rooms", "All Streaming"

// standing finds the group behind a chat that clients have by themselves, "All Chat
// Rooms" or a team's: the user's one group or room of that title. Anybody can add the
// user to another of the same title, so of two neither is taken, unless a policy names one.
// Without any, "All Chat Rooms" is the room of everybody.
func standing(groups []Group, title string) (Group, error) {
	found := called(groups, title)
	if slices.ContainsFunc(found, func(g Group) bool { return g.Default }) {
		found = slices.DeleteFunc(found, func(g Group) bool { return !g.Default })
	}
	if i := slices.IndexFunc(groups, func(g Group) bool { return g.Everybody }); len(found) == 0 && title == allChat && i >= 0 {
		return groups[i], nil
	}
	switch len(found) {
	case 0:
		return Group{}, misaddressed(fmt.Sprintf("you are in no room called %[1]q. Ask to be added to it, or create it in the web app or with: outrider room create %[1]q NAME NAME", title))
	case 1:
		return found[0], nil
	}
	return Group{}, misaddressed(fmt.Sprintf("you are in %d rooms called %q. Write in one of them under Groups, or leave or rename the others in the web app", len(found), title))
}

// called returns those of a title that the user is in.
func called(groups []Group, title string) []Group {
	return slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return !g.Inside || !typed.SameName(g.Title, title) })
}

// A roll knows the groups of one user, and under which chat a device has each.
type roll struct {
	user  User
	made  *madeGroups
	stale atomic.Bool

	mu     sync.Mutex
	groups []Group
}

func newRoll(u User, made *madeGroups) *roll {
	r := &roll{user: u, made: made}
	r.stale.Store(true)
	return r
}

// all returns the groups as they are now; the caller does not change them.
func (r *roll) all(ctx context.Context) ([]Group, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stale.Swap(false) {
		groups, err := r.user.Groups(ctx)
		if err != nil {
			r.stale.Store(true)
			return nil, err
		}
		r.groups = groups
	}
	return r.groups, nil
}

func findGroup(groups []Group, in ConversationID) (Group, bool) {
	i := slices.IndexFunc(groups, func(g Group) bool { return g.In == in })
	if i < 0 {
		return Group{}, false
	}
	return groups[i], true
}

func (g Group) address() Person { return Person{In: g.In, Name: g.Title} }

func (g Group) has(id PersonID) bool {
	return slices.ContainsFunc(g.Members, func(p Person) bool { return p.ID == id })
}

// A venue is one chat of one device.
type venue struct {
	conversation
	members []string     // uids, the device's own among them
	tree    *cot.Element // makes the device list the group; nil if it has the chat by itself
}

// direct is a device's chat with one person.
func direct(uid, callsign string) venue {
	return venue{conversation: conversation{chatroom: callsign, id: uid, parent: rootFolder, owner: "false"}, members: []string{uid}}
}

// venueOf finds where a device shows what is said in a group.
func (r *roll) venueOf(groups []Group, g Group, c *client) venue {
	uid, callsign, _ := c.identity()
	v := venue{conversation: conversation{chatroom: g.Title, id: g.address().uid(), parent: groupsFolder, owner: "false"}}
	var contacts []cot.Element
	for _, p := range g.Members {
		id, name := p.uid(), p.Name
		if p.ID == c.self.ID {
			id, name = uid, callsign // a device locks a group that it does not find itself in
		}
		v.members, contacts = append(v.members, id), append(contacts, cot.E("contact", "uid", id, "name", name))
	}
	if own, ok := r.made.uidOf(g.In, uid); ok {
		v.id = own
	} else if title := cmp.Or(titled(groups, g, allChat), teamChat(groups, g, c.team())); title != "" {
		if v.chatroom, v.id, v.parent = title, title, teamsFolder; title == allChat {
			v.parent, v.members = rootFolder, []string{allChat}
		}
		return v
	}
	v.tree = new(cot.E("hierarchy").With(cot.E("group", "uid", groupsFolder, "name", "Groups").
		With(cot.E("group", "uid", v.id, "name", g.Title).With(contacts...))))
	return v
}

// titled returns a title if it stands for the group, else nothing.
func titled(groups []Group, g Group, title string) string {
	if s, err := standing(groups, title); err != nil || s.In != g.In {
		return ""
	}
	return title
}

// venueFor finds where a device shows a message.
func (r *roll) venueFor(ctx context.Context, m Message, c *client) venue {
	uid, callsign, _ := c.identity()
	if m.Group.In == "" {
		return direct(uid, callsign)
	}
	groups, _ := r.all(ctx) // without them the message still stands in its group's chat
	g, ok := findGroup(groups, m.Group.In)
	if !ok {
		g = Group{In: m.Group.In, Title: m.Group.Name, Members: []Person{m.Peer, c.self}}
	}
	return r.venueOf(groups, g, c)
}

// named finds the groups that the settings name as group:TITLE, room:TITLE or room:ID.
func (r *roll) named(ctx context.Context, names []string) (out []Person, err error) {
	for _, name := range names {
		kind, title, _ := strings.Cut(name, ":")
		if kind != "group" && kind != "room" {
			continue
		}
		groups, err := r.all(ctx)
		if err != nil {
			return nil, err
		}
		g, ok := findGroup(groups, ConversationID("room:"+title))
		if !ok {
			g, _ = standing(groups, title) // another user of the node may be in it
		}
		if g.Inside && !slices.Contains(out, g.address()) {
			out = append(out, g.address())
		}
	}
	return out, nil
}

// announce tells a device of its user's groups, and again of each that changes, until
// ctx ends. Clients learn of a group by a chat in it and in no other way.
func (r *roll) announce(ctx context.Context, c *client) {
	var mates []Person
	channels, _ := r.channels(ctx) // without them the client is made to ask once too often
	<-c.greeting.done
	for {
		select {
		case <-c.regroup:
		case <-ctx.Done():
			return
		}
		c.people.Meet(ctx)
		if now, err := r.channels(ctx); err == nil && !slices.Equal(now, channels) {
			channels = now
			c.show(c.env.regrouped())
		}
		if c.key() == "" {
			continue
		}
		groups, err := r.all(ctx)
		if err != nil {
			c.env.log.Debug("atak: read groups", "err", err)
			continue
		}
		if now := teamGroup(groups, c.team()).Members; !slices.Equal(now, mates) {
			mates = now
			c.people.Introduce(ctx, screen{c}) // in the team's colour
		}
		for _, g := range groups[:min(len(groups), maxGroups)] {
			v, text := r.venueOf(groups, g, c), describe(g)
			id := announcementID(g, v, text)
			if g.Unlisted || !g.Inside && v.parent == teamsFolder { // the team goes on in another
				continue
			}
			v.owner = strconv.FormatBool(v.tree != nil) // only so the list replaces the one that the device has
			c.pace(ctx)
			c.sendOnce("group/"+string(g.In), c.groupVersion(id, v.members), c.env.chat(Message{ID: id, Peer: theNode, Text: text}, v))
		}
	}
}

// announcementID is the same whenever the same is said, so that a device shows it once.
func announcementID(g Group, v venue, text string) MessageID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %q %q", g.In, g.Changes, v.members, v.id+text))
	return MessageID(fmt.Sprintf("group-%x", sum[:16]))
}

// describe says who is in a group.
func describe(g Group) string {
	if !g.Inside {
		return "You are not in “" + g.Title + "” any more."
	}
	text := "In “" + g.Title + "”: " + namesOf(g.Members) + "."
	if g.Public {
		text += " READABLE BY OTHERS: texts here go to a Meshtastic channel with your name, without end-to-end encryption."
	}
	if !g.MayWrite {
		text += " Only moderators write here."
	}
	return text
}

func namesOf(people []Person) string {
	names := make([]string, len(people))
	for i, p := range people {
		names[i] = p.Name
	}
	return strings.Join(names, ", ")
}
