package atak

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/offline/typed"
)

// A misaddressed is an error about whom an event is for.
type misaddressed string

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

// seen is when somebody's newest position was taken; without one, now.
func (dir *directory) seen(p PersonID) time.Time {
	dir.mu.Lock()
	defer dir.mu.Unlock()
	if t, ok := dir.tracks[p]; ok && !t.Time.IsZero() {
		return t.Time
	}
	return dir.cfg.Now()
}

// receivers are whom an object goes to; one without a conversation is everybody. An alert
// is for everybody whatever channels are on.
func (dir *directory) receivers(ctx context.Context, e cot.Event) ([]Person, error) {
	to, err := dir.dests(ctx, e)
	switch {
	case err != nil || to != nil:
		return to, err
	case e.Type == deletion:
		return nil, nil
	case object.IsAlert(e.Type) || dir.roll.hears(ctx, ""):
		return []Person{{}}, nil
	}
	if to, err = dir.roll.tuned(ctx); err == nil && len(to) == 0 {
		err = errChannelsOff
	}
	return to, err
}

// moved shows a newer position to the clients, or the newest to one that has come.
func (dir *directory) moved(ctx context.Context, m Message, newcomer board.Screen) {
	if !dir.roll.hears(ctx, m.Group.In) {
		return
	}
	dir.mu.Lock()
	if old, known := dir.tracks[m.Peer.ID]; !known || !m.Position.Time.Before(old.Time) || old.Time.After(dir.cfg.Now()) {
		dir.tracks[m.Peer.ID] = m.Position
	}
	dir.mu.Unlock()
	dir.people.Moved(ctx, m.Peer.onMap(), dir.checkCallsign(ctx, m), newcomer)
}

// checkCallsign drops a callsign that is somebody else's name, and marks one that a device of the user has.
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

// contactsOf lists those whom the user can write to.
func contactsOf(ctx context.Context, u User, self Person) ([]Person, error) {
	people, err := u.People(ctx)
	return slices.DeleteFunc(people, func(p Person) bool { return p.ID == self.ID || p.Archive }), err
}
