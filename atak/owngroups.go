package atak

import (
	"context"
	"errors"
	"maps"
	"slices"

	"outrider/atak/cot"
)

// What ATAK writes in a group of its own when it has changed it.
const updatedText, kickedText = "[UPDATED CONTACTS]", "[KICKED FROM GROUP]"

var (
	errForeignGroup = errors.New("that group was made on another device and does not belong to this network; use a group that the node lists, or create your own")
	errFixedGroup   = errors.New("a device changes only the groups that it has made; change this one in the web app")
	errLonelyGroup  = errors.New("nobody in that group is known at this node")
)

// A listing is what a chat of a device says of the device's own group.
type listing struct {
	uid, title string
	people     []PersonID // of the network, without the user
	others     bool       // it has contacts that are not of the network
}

// listingOf reads the members of a chat's group, those of the groups within it too.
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

// isOwnGroup tells whether a chat is one of a group that some device has made.
func isOwnGroup(chat *cot.Element) bool {
	return chat.Attr("parent") == groupsFolder || chat.Child("hierarchy") != nil
}

// ownGroup makes the network's group follow that of a device, and returns it if the
// chat is one for its members to read.
//
// A device never takes changes to a group that it has made, and leaves out of its list
// whom it has lost sight of. So its list is no truth. Who is new in it is added. Who is
// written to and not in it is being told of their removal, and is removed.
func (dir *directory) ownGroup(ctx context.Context, c *client, device string, e cot.Event) (to Person, said bool, err error) {
	chat, text := e.Find("__chat"), e.Find("remarks").Text
	l := listingOf(chat, device, dir.self.ID)
	addressed, lost := dir.dests(ctx, e)
	var out []PersonID
	for _, p := range addressed {
		if p.ID != "" && p.ID != dir.self.ID && !slices.Contains(l.people, p.ID) {
			out = append(out, p.ID)
		}
	}
	if text == kickedText && lost != nil {
		return to, false, lost
	}
	g, err := dir.roll.follow(ctx, l, occasion{device: device, owner: chat.Attr("groupOwner") == "true", at: min(e.Time.UnixMilli(), dir.cfg.Now().UnixMilli()), out: out, kick: text == kickedText})
	if err != nil {
		return to, false, err
	}
	if l.others {
		c.tellAct(&e, "In “"+g.Title+"” are contacts that are not of this network. The node carries nothing to them.")
	}
	said = len(out) == 0 && text != updatedText && text != kickedText
	unlisted := slices.DeleteFunc(slices.Clone(g.Members), func(p Person) bool { return p.ID == dir.self.ID || slices.Contains(l.people, p.ID) })
	if names := namesOf(unlisted); said && names != "" {
		c.repeat("What you write in “" + g.Title + "” also goes to " + names + ", whom your device does not list. You can remove people in the web app.")
	}
	return g.address(), said, nil
}

// An occasion is what comes with a listing.
type occasion struct {
	device string
	owner  bool       // the device says that it has made the group
	at     int64      // ms by the device's clock
	out    []PersonID // written to, and not listed
	kick   bool       // in the words of a removal
}

// follow makes or changes the group behind a listing, and returns it as it is then.
func (r *roll) follow(ctx context.Context, l listing, c occasion) (Group, error) {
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

// changes returns what a device has changed since it last spoke of a group, and how it
// knows the group now.
func (own madeGroup) changes(g Group, l listing, c occasion) (do GroupChange, now madeGroup) {
	for _, id := range c.out {
		if g.has(id) && (c.kick || slices.Contains(own.Listed, id)) {
			do.Remove = append(do.Remove, id)
		}
	}
	now = own
	now.At = max(own.At, c.at)
	now.Listed = slices.DeleteFunc(slices.Clone(own.Listed), func(id PersonID) bool { return slices.Contains(c.out, id) })
	if c.at >= own.At { // an event that comes again brings nobody back
		do.Add = slices.DeleteFunc(slices.Clone(l.people), func(id PersonID) bool { return slices.Contains(own.Listed, id) })
		if now.Listed, now.Title = append(now.Listed, do.Add...), l.title; l.title != own.Title {
			do.Title = l.title
		}
	}
	return do, now
}

// make makes the group behind a listing. Made again after a crash, it is the same.
func (r *roll) make(ctx context.Context, l listing, own madeGroup) (in ConversationID, err error) {
	r.made.naming.Lock() // else the device may be told of it under another uid first
	defer r.made.naming.Unlock()
	if own.In, err = r.user.MakeGroup(ctx, l.title, l.people, act("group", l.uid, Person{})); err != nil {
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

func (r *roll) current(ctx context.Context, in ConversationID) (Group, error) {
	groups, err := r.all(ctx)
	if g, ok := findGroup(groups, in); ok || err != nil {
		return g, err
	}
	return Group{}, errors.New("you have left that group; delete it on your device")
}

// leaveGroup takes the user out of a group that their device has deleted. The network's
// groups belong to all their members, who keep it.
func (dir *directory) leaveGroup(ctx context.Context, c *client, uid string) {
	r := dir.roll
	r.made.changing.Lock()
	defer r.made.changing.Unlock()
	own, known := r.made.get(uid)
	if !known {
		return // the device says it once for each member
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
