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

// allChat is the broadcast chat that every client has, and oldAllChat is its name in old clients.
const allChat, oldAllChat = "All Chat Rooms", "All Streaming"

// builtInChatGroup finds the group behind a client's built-in chat ("All Chat Rooms" or a team's chat):
// the user's only group or room with that title. Anybody can add the user to another group with
// the same title, so several matches are an error, unless a policy defines one of them. With no
// match, "All Chat Rooms" is the room that holds all users of the network.
func builtInChatGroup(groups []Group, title string) (Group, error) {
	found := groupsTitled(groups, title)
	if slices.ContainsFunc(found, func(g Group) bool { return g.Default }) {
		found = slices.DeleteFunc(found, func(g Group) bool { return !g.Default })
	}
	if i := slices.IndexFunc(groups, func(g Group) bool { return g.Everybody }); len(found) == 0 && title == allChat && i >= 0 {
		return groups[i], nil
	}
	switch len(found) {
	case 0:
		return Group{}, addressError(fmt.Sprintf("you are in no room called %[1]q. Ask to be added to it, or create it in the web app or with: outrider room create %[1]q NAME NAME", title))
	case 1:
		return found[0], nil
	}
	return Group{}, addressError(fmt.Sprintf("you are in %d rooms called %q. Write in one of them under Groups, or leave or rename the others in the web app", len(found), title))
}

// groupsTitled returns the groups that have the given title and that the user is in.
func groupsTitled(groups []Group, title string) []Group {
	return slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return !g.Inside || !typed.SameName(g.Title, title) })
}

// A groupIndex caches one user's groups, and maps them to the chats and channels of the user's devices.
type groupIndex struct {
	user  User
	made  *madeGroups // the groups that the user's devices created, and the channel selection
	stale atomic.Bool // the cache must be reloaded

	mu     sync.Mutex
	groups []Group
}

func newGroupIndex(u User, made *madeGroups) *groupIndex {
	r := &groupIndex{user: u, made: made}
	r.stale.Store(true)
	return r
}

// all returns the current groups. The caller must not modify them.
func (r *groupIndex) all(ctx context.Context) ([]Group, error) {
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

// A deviceChat describes one chat as a device shows it.
type deviceChat struct {
	conversation
	members []string     // uids, including the device's own
	tree    *cot.Element // makes the device list the group; nil for a built-in chat
}

// direct returns a device's direct chat with one person.
func direct(uid, callsign string) deviceChat {
	return deviceChat{conversation: conversation{chatroom: callsign, id: uid, parent: rootFolder, owner: "false"}, members: []string{uid}}
}

// chatOfGroup returns the chat in which a device shows a group's messages.
func (r *groupIndex) chatOfGroup(groups []Group, g Group, c *client) deviceChat {
	uid, callsign, _ := c.identity()
	v := deviceChat{conversation: conversation{chatroom: g.Title, id: g.address().uid(), parent: groupsFolder, owner: "false"}}
	var contacts []cot.Element
	for _, p := range g.Members {
		id, name := p.uid(), p.Name
		if p.ID == c.self.ID {
			id, name = uid, callsign // a device locks a group whose members do not include itself
		}
		v.members = append(v.members, id)
		contacts = append(contacts, cot.E("contact", "uid", id, "name", name))
	}
	if own, ok := r.made.uidOf(g.In, uid); ok {
		v.id = own
	} else if title := cmp.Or(titled(groups, g, allChat), teamChat(groups, g, c.team())); title != "" {
		v.chatroom = title
		v.id = title
		v.parent = teamsFolder
		if title == allChat {
			v.parent, v.members = rootFolder, []string{allChat}
		}
		return v
	}
	v.tree = new(cot.E("hierarchy").With(cot.E("group", "uid", groupsFolder, "name", "Groups").
		With(cot.E("group", "uid", v.id, "name", g.Title).With(contacts...))))
	return v
}

// titled returns title if the built-in chat of that title maps to g, and "" otherwise.
func titled(groups []Group, g Group, title string) string {
	if s, err := builtInChatGroup(groups, title); err != nil || s.In != g.In {
		return ""
	}
	return title
}

// chatOfMessage returns the chat in which a device shows a message.
func (r *groupIndex) chatOfMessage(ctx context.Context, m Message, c *client) deviceChat {
	uid, callsign, _ := c.identity()
	if m.Group.In == "" {
		return direct(uid, callsign)
	}
	groups, _ := r.all(ctx) // on error, the fallback below still shows the message in its group's chat
	g, ok := findGroup(groups, m.Group.In)
	if !ok {
		g = Group{In: m.Group.In, Title: m.Group.Name, Members: []Person{m.Peer, c.self}}
	}
	return r.chatOfGroup(groups, g, c)
}

// named finds the groups that the settings name as group:TITLE, room:TITLE or room:ID.
func (r *groupIndex) named(ctx context.Context, names []string) (out []Person, err error) {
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
			g, _ = builtInChatGroup(groups, title) // not an error: the setting may be for another user of the node
		}
		if g.Inside && !slices.Contains(out, g.address()) {
			out = append(out, g.address())
		}
	}
	return out, nil
}

// announce tells a device about its user's groups, and about each change, until ctx ends. It
// sends a chat message in each group, because clients learn of a group only from a message in
// it.
func (r *groupIndex) announce(ctx context.Context, c *client) {
	var mates []Person
	channels, _ := r.channels(ctx) // on error, the client gets one needless request to fetch its channels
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
			c.show(c.env.channelsChangedEvent())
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
			c.people.Introduce(ctx, screen{c}) // shows team members in the team's colour
		}
		for _, g := range groups[:min(len(groups), maxGroups)] {
			v, text := r.chatOfGroup(groups, g, c), describe(g)
			id := announcementID(g, v, text)
			if g.Unlisted || !g.Inside && v.parent == teamsFolder { // the team's chat continues in another group
				continue
			}
			v.owner = strconv.FormatBool(v.tree != nil) // a device accepts a new member list only from a message that claims to be from the group's owner
			c.pace(ctx)
			c.sendOnce("group/"+string(g.In), c.groupVersion(id, v.members), c.env.chat(Message{ID: id, Peer: theNode, Text: text}, v))
		}
	}
}

// announcementID returns the same id for the same announcement, so that a device shows it once.
func announcementID(g Group, v deviceChat, text string) MessageID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %q %q", g.In, g.Changes, v.members, v.id+text))
	return MessageID(fmt.Sprintf("group-%x", sum[:16]))
}

// describe returns the text of a group's announcement.
func describe(g Group) string {
	if !g.Inside {
		return "You are not in “" + g.Title + "” any more."
	}
	text := "In “" + g.Title + "”: " + namesOf(g.Members) + "."
	if g.Public {
		text += " READABLE BY OTHERS: texts here go to a Meshtastic channel with your name, without end-to-end encryption."
	}
	if g.Clear {
		text += " READABLE BY OTHERS: texts, positions and map objects here may go to other TAK systems, without end-to-end encryption."
	}
	if g.Clear && g.Everybody {
		text += " That includes All Chat Rooms, and the markers and alerts that you broadcast."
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
