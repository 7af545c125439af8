package atak

import (
	"context"
	"errors"
	"maps"
	"slices"

	"outrider/atak/cot"
)

// The texts that ATAK sends in a group that it created when the members change.
const updatedText, kickedText = "[UPDATED CONTACTS]", "[KICKED FROM GROUP]"

var (
	errForeignGroup = errors.New("that group was made on another device and does not belong to this network; use a group that the node lists, or create your own")
	errFixedGroup   = errors.New("a device changes only the groups that it has made; change this one in the web app")
	errLonelyGroup  = errors.New("nobody in that group is known at this node")
)

// A listing is the title and member list that a chat event gives for a group created on a device.
type listing struct {
	uid, title string
	people     []PersonID // members who are users of the network, except this user
	others     bool       // some members are not users of the network
}

// listingOf extracts the listing from a chat, including the members of nested groups.
func listingOf(chat *cot.Element, device string, self PersonID) listing {
	l := listing{uid: chat.Attr("id"), title: chat.Attr("chatroom")}
	var uids []string
	if g := groupIn(chat.Child("hierarchy"), l.uid); g != nil {
		uids = contactsIn(g, nil)
	} else if all := chat.Child("chatgrp"); all != nil {
		for _, a := range all.Attrs {
			if a.Name != "id" {
				uids = append(uids, a.Value)
			}
		}
	}
	for _, uid := range uids {
		id, ours := personOf(uid)
		if ours && id != self {
			l.people = append(l.people, id)
		}
		l.others = l.others || !ours && uid != device && uid != nodeUID
	}
	slices.Sort(l.people)
	l.people = slices.Compact(l.people)
	return l
}

func groupIn(e *cot.Element, uid string) *cot.Element {
	if e == nil || e.Name == "group" && e.Attr("uid") == uid {
		return e
	}
	for i := range e.Children {
		if g := groupIn(&e.Children[i], uid); g != nil {
			return g
		}
	}
	return nil
}

func contactsIn(e *cot.Element, uids []string) []string {
	if e.Name == "contact" {
		return append(uids, e.Attr("uid"))
	}
	for i := range e.Children {
		uids = contactsIn(&e.Children[i], uids)
	}
	return uids
}

// isOwnGroup reports whether a chat belongs to a group that was created on a device.
func isOwnGroup(chat *cot.Element) bool {
	return chat.Attr("parent") == groupsFolder || chat.Child("hierarchy") != nil
}

// ownGroup handles a chat in a group that was created on a device. It updates the corresponding
// group of the network to match the chat's member list, and returns that group. hasText is true
// if the chat has a text for the members.
//
// A device never accepts changes to a group that it created, and omits from its list the
// members that it no longer sees. Absence from the list alone therefore does not remove a
// member. A person who is new in the list is added. A person who is addressed but not listed is
// being told of their removal, and is removed.
func (dir *directory) ownGroup(ctx context.Context, c *client, device string, e cot.Event) (to Person, hasText bool, err error) {
	chat, text := e.Find("__chat"), e.Find("remarks").Text
	l := listingOf(chat, device, dir.self.ID)
	addressed, destErr := dir.dests(ctx, e)
	var out []PersonID
	for _, p := range addressed {
		if p.ID != "" && p.ID != dir.self.ID && !slices.Contains(l.people, p.ID) {
			out = append(out, p.ID)
		}
	}
	if text == kickedText && destErr != nil {
		return to, false, destErr
	}
	g, err := dir.groupIndex.follow(ctx, l, listingContext{device: device, owner: chat.Attr("groupOwner") == "true", at: min(e.Time.UnixMilli(), dir.cfg.Now().UnixMilli()), out: out, kick: text == kickedText})
	if err != nil {
		return to, false, err
	}
	if l.others {
		c.tellOncePerSend(&e, "In “"+g.Title+"” are contacts that are not of this network. The node carries nothing to them.")
	}
	hasText = len(out) == 0 && text != updatedText && text != kickedText
	unlisted := slices.DeleteFunc(slices.Clone(g.Members), func(p Person) bool { return p.ID == dir.self.ID || slices.Contains(l.people, p.ID) })
	if names := namesOf(unlisted); hasText && names != "" {
		c.repeat("What you write in “" + g.Title + "” also goes to " + names + ", whom your device does not list. You can remove people in the web app.")
	}
	return g.address(), hasText, nil
}

// A listingContext holds the facts about the chat event that carried a listing.
type listingContext struct {
	device string
	owner  bool       // the device claims to have created the group
	at     int64      // Unix ms by the device's clock
	out    []PersonID // addressed, but not listed
	kick   bool       // the text is kickedText
}

// follow creates or changes the group for a listing, and returns its new state.
func (r *groupIndex) follow(ctx context.Context, l listing, c listingContext) (Group, error) {
	r.made.changing.Lock()
	defer r.made.changing.Unlock()
	own, known := r.made.get(l.uid)
	var err error
	switch {
	case known:
	case !c.owner:
		return Group{}, errForeignGroup
	case len(l.people) == 0:
		return Group{}, errLonelyGroup
	default:
		own = madeGroup{Device: c.device, Title: l.title, Listed: l.people, At: c.at}
		if own.In, err = r.make(ctx, l, own); err != nil {
			return Group{}, err
		}
	}
	g, err := r.current(ctx, own.In)
	if err != nil || !c.owner {
		return g, err
	}
	do, now := own.changes(g, l, c)
	if len(do.Remove) == 0 && now.Title == own.Title && slices.Equal(now.Listed, own.Listed) {
		return g, nil
	}
	err = r.user.ChangeGroup(ctx, own.In, do)
	r.stale.Store(true)
	if err == nil {
		err = r.made.edit(func(by map[string]madeGroup) { by[l.uid] = now })
	}
	if err != nil {
		return g, err
	}
	return r.current(ctx, own.In)
}

// changes returns what a device has changed since its previous listing, and the updated record.
func (own madeGroup) changes(g Group, l listing, c listingContext) (do GroupChange, now madeGroup) {
	for _, id := range c.out {
		if g.has(id) && (c.kick || slices.Contains(own.Listed, id)) {
			do.Remove = append(do.Remove, id)
		}
	}
	now = own
	now.At = max(own.At, c.at)
	now.Listed = slices.DeleteFunc(slices.Clone(own.Listed), func(id PersonID) bool { return slices.Contains(c.out, id) })
	if c.at >= own.At { // a replayed event must not add a removed member again
		do.Add = slices.DeleteFunc(slices.Clone(l.people), func(id PersonID) bool { return slices.Contains(own.Listed, id) })
		now.Listed = append(now.Listed, do.Add...)
		now.Title = l.title
		if l.title != own.Title {
			do.Title = l.title
		}
	}
	return do, now
}

// make creates the group for a listing. If the call is repeated after a crash, it yields the
// same group.
func (r *groupIndex) make(ctx context.Context, l listing, own madeGroup) (in ConversationID, err error) {
	r.made.naming.Lock() // without this lock, the group might be announced to the device before the device's own uid for it is recorded
	defer r.made.naming.Unlock()
	if own.In, err = r.user.MakeGroup(ctx, l.title, l.people, idempotencyKey("group", l.uid, Person{})); err != nil {
		return "", err
	}
	r.stale.Store(true)
	groups, err := r.all(ctx)
	if err != nil {
		return "", err
	}
	return own.In, r.made.edit(func(by map[string]madeGroup) {
		maps.DeleteFunc(by, func(_ string, old madeGroup) bool { _, known := findGroup(groups, old.In); return !known })
		by[l.uid] = own
	})
}

// current returns the present state of one of the user's groups.
func (r *groupIndex) current(ctx context.Context, in ConversationID) (Group, error) {
	groups, err := r.all(ctx)
	if g, ok := findGroup(groups, in); ok || err != nil {
		return g, err
	}
	return Group{}, errors.New("you have left that group; delete it on your device")
}

// leaveGroup takes the user out of a group that their device has deleted. A group of the network
// belongs to all its members, so the others keep it.
func (dir *directory) leaveGroup(ctx context.Context, c *client, uid string) {
	r := dir.groupIndex
	r.made.changing.Lock()
	defer r.made.changing.Unlock()
	own, known := r.made.get(uid)
	if !known {
		return // the device sends the deletion once per member
	}
	err := r.made.edit(func(by map[string]madeGroup) { delete(by, uid) })
	if g, gone := r.current(ctx, own.In); err == nil && gone == nil && g.Inside {
		err = r.user.ChangeGroup(ctx, own.In, GroupChange{Leave: true})
	}
	if err != nil {
		c.tell("You are still in “" + own.Title + "”: " + err.Error())
		return
	}
	c.tell("You have left “" + own.Title + "”. Its other members keep it.")
}
