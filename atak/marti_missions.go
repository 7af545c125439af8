package atak

import (
	"cmp"
	"context"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/depot"
	"outrider/atak/mission"
	"outrider/atak/stream"
)

// A host is a desk as its depot and its missions need it.
type host struct{ d *desk }

func (d *desk) depot() depot.Depot {
	return depot.Depot{Host: host{d}, Spool: d.spool, Node: d.srv.tag}
}

func (d *desk) missions() mission.Service { return d.depot().Missions() }

func personFor(p Person) mission.Person { return mission.Person{UID: uidOf(p.ID), Name: p.Name} }

func (h host) Self() mission.Person { return personFor(h.d.self) }
func (h host) Now() time.Time       { return h.d.srv.cfg.Now() }

func (h host) Rooms(ctx context.Context) (out []mission.Room, err error) {
	all, err := h.d.user.Everybody(ctx)
	if err != nil {
		return nil, err
	}
	list, err := h.d.roll.channels(ctx)
	for _, ch := range list {
		out = append(out, mission.Room{In: string(cmp.Or(ch.in, all)), Name: ch.name})
	}
	return out, err
}

// itemFor leaves out what is not of a room that the user is in.
func (h host) itemFor(groups []Group, it Item) (mission.Item, bool) {
	out := mission.Item{In: string(it.In), Space: it.Space, Key: it.Key, Author: personFor(it.Author), Changed: it.Changed, Came: it.Came, Expires: it.Expires}
	if !it.Deleted {
		out.Body = it.Body
	}
	g, _ := findGroup(groups, it.In)
	return out, !it.Personal && (it.Everybody || g.Inside)
}

func (h host) Items(ctx context.Context, space string) (out []mission.Item, err error) {
	groups, err := h.d.roll.all(ctx)
	if err != nil {
		return nil, err
	}
	items, err := h.d.user.Items(ctx, space, "")
	for _, it := range items {
		if m, ok := h.itemFor(groups, it); ok && it.Space == space {
			out = append(out, m)
		}
	}
	return out, err
}

func (h host) Put(ctx context.Context, it mission.Item) error {
	put := h.d.user.PutItem
	if len(it.Body) == 0 {
		put = h.d.user.DeleteItem
	}
	_, err := put(ctx, ItemDraft{To: ConversationID(it.In), Space: it.Space, Key: it.Key, Body: it.Body})
	return err
}

// changed tells the subscribers of a mission.
func (h host) changed(ctx context.Context, it Item) {
	groups, err := h.d.roll.all(ctx)
	if m, ok := h.itemFor(groups, it); ok && err == nil {
		err = h.d.missions().Changed(ctx, m)
	}
	if err != nil && ctx.Err() == nil {
		h.d.srv.log.Warn("atak: tell of a change of a mission", "err", err)
	}
}

// takes is true of an event that is for a mission, but for a chat.
func (h host) takes(ctx context.Context, c *client, e cot.Event) bool {
	if len(mission.Dests(&e)) == 0 || strings.HasPrefix(e.Type, "b-t-") {
		return false
	}
	device, _, _ := c.identity()
	if err := h.d.missions().Take(ctx, device, e); err != nil {
		h.d.srv.lose(stream.Mission, whyRefused(err))
		c.tellAct(&e, "It is not in the mission: "+err.Error())
	}
	return true
}

// chatRoom is addressee for a chat that goes to no person.
func (h host) chatRoom(ctx context.Context, e cot.Event) (to Person, said bool, err error) {
	if len(mission.Dests(&e)) == 0 {
		return to, false, errGroups
	}
	in, err := h.d.missions().ChatRoom(ctx, e)
	return Person{In: ConversationID(in), Name: e.Find("__chat").Attr("chatroom")}, true, err
}

// Send waits a little for a full queue: after a split, all of a mission comes at once.
func (h host) Send(to func(uid string) bool, events ...cot.Event) {
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	for _, c := range h.d.all() {
		if uid, _, _ := c.identity(); to(uid) {
			c.pace(ctx)
			for _, e := range events {
				if e.UID != uid { // no mark moves the device itself
					c.send(h.d.srv.dress(Item{}, e))
				}
			}
		}
	}
}

func (h host) Person(ctx context.Context, word string) (mission.Person, error) {
	people, err := h.d.user.People(ctx)
	if err != nil {
		return mission.Person{}, err
	}
	p, err := h.d.byUID(people, word)
	if err != nil || p.ID == "" {
		p, err = h.d.byCallsign(people, word)
	}
	return personFor(p), err
}

func (h host) Objects(ctx context.Context) ([]cot.Event, error) { return h.d.objects(ctx) }

func (h host) Tell(text string) {
	for _, c := range h.d.all() {
		c.tell(text)
	}
}
