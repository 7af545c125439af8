package atak

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/offline/typed"
)

// A misaddressed is an error about whom an event is for.
type misaddressed string

func (m misaddressed) Error() string { return string(m) }

const (
	errNobody      = misaddressed("nobody of that name is known at this node yet")
	errAmbiguous   = misaddressed("several people have that name; choose the contact that has a user name in brackets, or ask one of them to change it")
	errGroups      = misaddressed("roles and channels have no chat here; write to a person, a group or your team")
	errNoChannel   = misaddressed("you are in no group or room of that name")
	errChannelsOff = misaddressed("all your channels are off; switch one on")
	errTwo         = misaddressed("it names two different people; write to the person's own contact")
)

var errMany = misaddressed(fmt.Sprintf("at most %d people at once", MaxRecipients))

// A directory resolves the uids, callsigns, teams and groups that a client addresses.
// It learns callsigns from positions.
type directory struct {
	cfg      *Config
	user     User
	self     Person
	roll     *roll
	registry *registry
	people   *board.People

	mu     sync.Mutex
	tracks map[PersonID]Position // the newest of each person
}

// dests returns whom an event is addressed to; nil means everybody.
func (dir *directory) dests(ctx context.Context, e cot.Event) ([]Person, error) {
	callsigns, uids, other := e.Dests()
	channels := e.Channels()
	switch n := len(callsigns) + len(uids) + len(channels); {
	case other && len(channels) == 0:
		return nil, errGroups
	case n > MaxRecipients:
		return nil, errMany
	case n == 0, slices.Equal(channels, []string{publicChannel}) && n == 1:
		return nil, nil
	}
	people, err := dir.user.People(ctx)
	if err != nil {
		return nil, err
	}
	out := []Person{}
	for _, name := range channels {
		g, err := dir.roll.channel(ctx, name)
		if err != nil {
			return nil, err
		}
		out = append(out, g)
	}
	for _, uid := range uids {
		p, err := dir.byUID(people, uid)
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	for _, c := range callsigns {
		p, err := dir.byCallsign(people, c)
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	slices.SortFunc(out, func(a, b Person) int { return strings.Compare(a.uid(), b.uid()) })
	return slices.CompactFunc(out, func(a, b Person) bool { return a.uid() == b.uid() }), nil
}

// byUID finds a person, or a group. The node says whether the user is in the group.
func (dir *directory) byUID(people []Person, uid string) (Person, error) {
	if in, ok := groupOf(uid); ok {
		return Person{In: in}, nil
	}
	if id, ok := personOf(dir.registry.uids.Owner(uid)); ok {
		for _, p := range people {
			if p.ID == id {
				return p, nil
			}
		}
	}
	return Person{}, errNobody
}

// byCallsign finds a person by name, or by what their device calls itself.
func (dir *directory) byCallsign(people []Person, callsign string) (Person, error) {
	found := typed.Named(people, func(p Person) string { return p.Name }, callsign)
	if len(found) == 0 {
		found = slices.DeleteFunc(slices.Clone(people), func(p Person) bool { return !endsWithName(callsign, p.Name) })
	}
	if len(found) == 0 {
		ids := dir.people.Called(callsign)
		dir.mu.Lock()
		for _, p := range people {
			if t, ok := dir.tracks[p.ID]; slices.Contains(ids, p.ID) || len(ids) == 0 && ok && typed.SameName(t.Callsign, callsign) {
				found = append(found, p)
			}
		}
		dir.mu.Unlock()
	}
	switch len(found) {
	case 0:
		return Person{}, errNobody
	case 1:
		return found[0], nil
	}
	return Person{}, errAmbiguous
}

// endsWithName tells whether a callsign has the form "MEDIC (name)".
func endsWithName(callsign, name string) bool {
	rest, ok := strings.CutSuffix(callsign, ")")
	for ok {
		if _, rest, ok = strings.Cut(rest, "("); ok && typed.SameName(rest, name) {
			return true
		}
	}
	return false
}

// addressee finds whom a chat is for; said is false for one that only changes a group. A
// client says a group's chat once for each member, each time to that one alone: what
// tells it apart is the conversation, which is with none of them.
func (us *userSession) addressee(ctx context.Context, c *client, device string, e cot.Event) (to Person, said bool, err error) {
	chat := e.Find("__chat")
	id, text := chat.Attr("id"), e.Find("remarks").Text
	in, ours := groupOf(id)
	if id == oldAllChat {
		id = allChat
	}
	_, person := personOf(id)
	_, _, mission := e.Dests()
	switch {
	case mission:
		return us.files.chatRoom(ctx, e)
	case person:
	case ours && (text == updatedText || text == kickedText):
		return to, false, errFixedGroup
	case ours:
		return Person{In: in, Name: chat.Attr("chatroom")}, true, nil
	case id != allChat && chat.Attr("parent") == teamsFolder, chat.Attr("parent") == "" && slices.Contains(teams, id):
		to, err = us.directory.team(ctx, id, e)
		return to, true, err
	case id == allChat:
		groups, err := us.roll.all(ctx)
		if err != nil {
			return to, false, err
		}
		g, err := standing(groups, id)
		return g.address(), true, err
	case isOwnGroup(chat):
		return us.directory.ownGroup(ctx, c, device, e)
	}
	to, err = us.directory.partner(ctx, e)
	return to, true, err
}

// partner finds the one person that a chat is with.
func (dir *directory) partner(ctx context.Context, e cot.Event) (Person, error) {
	people, err := dir.user.People(ctx)
	if err != nil {
		return Person{}, err
	}
	chat := e.Find("__chat")
	members := chat.Child("chatgrp")
	to, toErr := dir.dests(ctx, e)
	if members.Attr("uid2") != "" || len(to) > 1 {
		return Person{}, errGroups
	}
	with := chat.Attr("id")
	if _, ours := personOf(with); !ours {
		if !isPrivate(chat, e) {
			return Person{}, errGroups
		}
		with = members.Attr("uid1")
	}
	p, err := dir.byUID(people, with)
	_, ours := personOf(with)
	switch {
	case err == nil && len(to) == 1 && to[0].ID != p.ID:
		return Person{}, errTwo
	case err == nil || ours:
		return p, err
	case toErr != nil:
		return Person{}, toErr
	case len(to) == 0:
		return Person{}, errGroups
	}
	return to[0], nil
}

// isPrivate tells whether a conversation that bears no uid of ours is between
// two: it has no name, that of its sender, or that of the one it is addressed to.
func isPrivate(chat *cot.Element, e cot.Event) bool {
	callsigns, uids, _ := e.Dests()
	id := chat.Attr("id")
	return id == "" || id == chat.Child("chatgrp").Attr("uid0") || slices.ContainsFunc(append(callsigns, uids...), func(to string) bool {
		return to == id || to == chat.Attr("chatroom")
	})
}

// chatted sends a chat of a device as a text.
func (us *userSession) chatted(ctx context.Context, c *client, e cot.Event) {
	chat := e.Find("__chat")
	device := e.Find("link").Attr("uid")
	if uid, _, ok := c.identity(); ok {
		device = uid
	}
	if chat == nil || e.Find("remarks") == nil || e.Find("remarks").Text == "" {
		c.refuse(&e, stream.Malformed, "A chat of your device had no text or no conversation and was not sent.")
		return
	}
	if chat.Attr("id") == nodeUID {
		c.refuse(&e, stream.NoReceiver, "Nobody reads what is written to the node itself.")
		return
	}
	if gone := chat.Attr("deleteChild"); gone != "" {
		us.directory.leaveGroup(ctx, c, gone)
		return
	}
	to, said, err := us.addressee(ctx, c, device, e)
	if err == nil && said {
		err = us.sendChat(ctx, c, device, to, e)
	}
	switch text := e.Find("remarks").Text; {
	case err == nil:
	case text == updatedText || text == kickedText:
		c.refuse(&e, reasonOf(err), "“"+chat.Attr("chatroom")+"” has changed on your device only: "+err.Error())
	default:
		c.refuse(&e, reasonOf(err), "Your message was not sent: "+err.Error())
	}
}

func (us *userSession) sendChat(ctx context.Context, c *client, device string, to Person, e cot.Event) error {
	chat := e.Find("__chat")
	id := chat.Attr("messageId")
	if id == "" { // old clients have it in the uid only
		id = e.UID[strings.LastIndexByte(e.UID, '.')+1:]
	}
	name := e.UID
	if to.ID == "" { // some clients give the copy for each member a uid of its own
		name = device + "." + id
	}
	msg, err := us.sendText(ctx, to, e.Find("remarks").Text, act("chat", name, to), id)
	if err != nil {
		return err
	}
	us.receipts.remember(c, msg, sent{To: to, ID: id, Chat: [4]string{chat.Attr("chatroom"), chat.Attr("id"), chat.Attr("parent"), chat.Attr("groupOwner")}})
	return nil
}
