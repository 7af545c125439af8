package atak

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/offline/typed"
)

// An addressError reports that an event's recipient cannot be resolved. Its text is shown to the user.
type addressError string

// A directory resolves the uids, callsigns, teams and groups that a client addresses.
// It learns callsigns from positions.
type directory struct {
	cfg        *Config
	user       User
	self       Person
	groupIndex *groupIndex
	registry   *registry
	people     *board.People

	mu     sync.Mutex
	tracks map[PersonID]Position // each person's newest position
}

func (m addressError) Error() string { return string(m) }

const (
	errNobody      = addressError("nobody of that name is known at this node yet")
	errAmbiguous   = addressError("several people have that name; choose the contact that has a user name in brackets, or ask one of them to change it")
	errGroups      = addressError("roles and channels have no chat here; write to a person, a group or your team")
	errNoChannel   = addressError("you are in no group or room of that name")
	errChannelsOff = addressError("all your channels are off; switch one on")
	errTwo         = addressError("it names two different people; write to the person's own contact")
)

var errMany = addressError(fmt.Sprintf("at most %d people at once", MaxRecipients))

// dests returns an event's recipients. Nil means everybody.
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
		g, err := dir.groupIndex.channel(ctx, name)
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

// byUID finds a person or a group by uid. Membership of a group is checked later, by the node.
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

// byCallsign finds a person by user name, or else by the callsign of one of their devices.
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

// endsWithName reports whether a callsign has the form "MEDIC (name)".
func endsWithName(callsign, name string) bool {
	rest, ok := strings.CutSuffix(callsign, ")")
	for ok {
		if _, rest, ok = strings.Cut(rest, "("); ok && typed.SameName(rest, name) {
			return true
		}
	}
	return false
}

// partner returns the person to whom a direct chat event is addressed. It returns errGroups if
// the event belongs to a group chat.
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

// isPrivate reports whether a chat whose id is not one of the bridge's uids is a direct chat. That
// is so if the id is empty, or names the sender or the addressee.
func isPrivate(chat *cot.Element, e cot.Event) bool {
	callsigns, uids, _ := e.Dests()
	id := chat.Attr("id")
	return id == "" || id == chat.Child("chatgrp").Attr("uid0") || slices.ContainsFunc(append(callsigns, uids...), func(to string) bool {
		return to == id || to == chat.Attr("chatroom")
	})
}

// receivers returns the recipients of a map object or file. The zero Person in the list
// stands for everybody. An unaddressed alert always goes to everybody. Any other unaddressed
// event goes to everybody if the public channel is on, and otherwise to the channels that are
// on. An unaddressed deletion has no recipients of its own.
func (dir *directory) receivers(ctx context.Context, e cot.Event) ([]Person, error) {
	to, err := dir.dests(ctx, e)
	switch {
	case err != nil || to != nil:
		return to, err
	case e.Type == deletion:
		return nil, nil
	case object.IsAlert(e.Type) || dir.groupIndex.hears(ctx, ""):
		return []Person{{}}, nil
	}
	if to, err = dir.groupIndex.enabledChannels(ctx); err == nil && len(to) == 0 {
		err = errChannelsOff
	}
	return to, err
}

// moved records a person's position, unless its channel is off. It shows the position to all
// clients if the position is new. The client "newcomer", which may be nil, gets the position
// even if it is not new.
func (dir *directory) moved(ctx context.Context, m Message, newcomer board.Screen) {
	if !dir.groupIndex.hears(ctx, m.Group.In) {
		return
	}
	dir.mu.Lock()
	if old, known := dir.tracks[m.Peer.ID]; !known || !m.Position.Time.Before(old.Time) || old.Time.After(dir.cfg.Now()) {
		dir.tracks[m.Peer.ID] = m.Position
	}
	dir.mu.Unlock()
	dir.people.Moved(ctx, m.Peer.onMap(), dir.checkCallsign(ctx, m), newcomer)
}

// checkCallsign returns a message's position with a callsign that cannot impersonate anybody. A
// callsign that is another user's name is dropped. If one of this user's own devices has the
// same callsign, the sender's name is appended.
func (dir *directory) checkCallsign(ctx context.Context, m Message) Position {
	p := m.Position
	if p.Callsign == "" {
		return p
	}
	people, err := dir.user.People(ctx)
	if err != nil || typed.SameName(p.Callsign, dir.self.Name) || slices.ContainsFunc(people, func(o Person) bool {
		return o.ID != m.Peer.ID && (typed.SameName(o.Name, p.Callsign) || endsWithName(p.Callsign, o.Name))
	}) {
		p.Callsign = ""
	} else if strings.Contains(p.Callsign, " (my ") || slices.ContainsFunc(dir.registry.contacts(), func(own knownDevice) bool { return typed.SameName(own.Callsign, p.Callsign) }) {
		p.Callsign += " (" + m.Peer.Name + ")"
	}
	return p
}

// contactsOf lists the people to whom the user can write.
func contactsOf(ctx context.Context, u User, self Person) ([]Person, error) {
	people, err := u.People(ctx)
	return slices.DeleteFunc(people, func(p Person) bool { return p.ID == self.ID || p.Archive }), err
}

// usersOf is like contactsOf, without the people at an outside TAK server.
func usersOf(ctx context.Context, u User, self Person) ([]Person, error) {
	people, err := contactsOf(ctx, u, self)
	return slices.DeleteFunc(people, func(p Person) bool { return IsRemote(p.In) }), err
}
