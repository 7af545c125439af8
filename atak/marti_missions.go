package atak

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/atak/mission"
	"outrider/atak/stream"
)

// A depot is a desk as missions and drawers need it.
type depot struct{ d *desk }

func (d *desk) depot() depot { return depot{d} }

func (h depot) missions() mission.Service { return mission.Service{Host: h} }

func (s *Server) missions(w http.ResponseWriter, r *http.Request, d *desk) error {
	if err := http.NewResponseController(w).SetWriteDeadline(time.Now().Add(10 * progress)); err != nil { // some calls copy files
		return err
	}
	return d.depot().missions().Serve(w, r, s.tag)
}

func personFor(p Person) mission.Person { return mission.Person{UID: uidOf(p.ID), Name: p.Name} }

func (h depot) Self() mission.Person { return personFor(h.d.self) }
func (h depot) Now() time.Time       { return h.d.srv.cfg.Now() }

func (h depot) Rooms(ctx context.Context) (out []mission.Room, err error) {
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
func (h depot) itemFor(groups []Group, it Item) (mission.Item, bool) {
	out := mission.Item{In: string(it.In), Space: it.Space, Key: it.Key, Author: personFor(it.Author), Changed: it.Changed, Came: it.Came, Expires: it.Expires}
	if !it.Deleted {
		out.Body = it.Body
	}
	g, _ := findGroup(groups, it.In)
	return out, !it.Personal && (it.Everybody || g.Inside)
}

func (h depot) Items(ctx context.Context, space string) (out []mission.Item, err error) {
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

func (h depot) Put(ctx context.Context, it mission.Item) error {
	put := h.d.user.PutItem
	if len(it.Body) == 0 {
		put = h.d.user.DeleteItem
	}
	_, err := put(ctx, ItemDraft{To: ConversationID(it.In), Space: it.Space, Key: it.Key, Body: it.Body})
	return err
}

// changed tells the subscribers of a mission.
func (h depot) changed(ctx context.Context, it Item) {
	groups, err := h.d.roll.all(ctx)
	if m, ok := h.itemFor(groups, it); ok && err == nil {
		err = h.missions().Changed(ctx, m)
	}
	if err != nil && ctx.Err() == nil {
		h.d.srv.log.Warn("atak: tell of a change of a mission", "err", err)
	}
}

// takes is true of an event that is for a mission, but for a chat.
func (h depot) takes(ctx context.Context, c *client, e cot.Event) bool {
	if len(mission.Dests(&e)) == 0 || strings.HasPrefix(e.Type, "b-t-") {
		return false
	}
	device, _, _ := c.identity()
	if err := h.missions().Take(ctx, device, e); err != nil {
		h.d.srv.lose(stream.Mission, whyRefused(err))
		c.tellAct(&e, "It is not in the mission: "+err.Error())
	}
	return true
}

// chatRoom is addressee for a chat that goes to no person.
func (h depot) chatRoom(ctx context.Context, e cot.Event) (to Person, said bool, err error) {
	if len(mission.Dests(&e)) == 0 {
		return to, false, errGroups
	}
	in, err := h.missions().ChatRoom(ctx, e)
	return Person{In: ConversationID(in), Name: e.Find("__chat").Attr("chatroom")}, true, err
}

// Send waits a little for a full queue: after a split, all of a mission comes at once.
func (h depot) Send(to func(uid string) bool, events ...cot.Event) {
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

func (h depot) Person(ctx context.Context, word string) (mission.Person, error) {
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

func (h depot) Event(ctx context.Context, uid string) (cot.Event, error) {
	events, err := h.things(ctx)
	if i := slices.IndexFunc(events, func(e cot.Event) bool { return e.UID == uid }); i >= 0 {
		return events[i], nil
	}
	return cot.Event{}, cmp.Or[error](err, &mission.Refusal{Status: http.StatusNotFound, Text: "this node knows nothing of that uid: send the event first, with the mission as its dest"})
}

// things are the objects of the map and of the missions.
func (h depot) things(ctx context.Context) ([]cot.Event, error) {
	objects, err := h.d.objects(ctx)
	if err != nil {
		return nil, err
	}
	marks, err := h.missions().Events(ctx)
	return append(objects, marks...), err
}

func (h depot) Unpack(w http.ResponseWriter, r *http.Request) (events []cot.Event, files []mission.File, err error) {
	f, err := h.d.take(w, r, "mission.zip", "", true)
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, h.d.spool.remove(f.Hash)) }()
	zip, err := h.d.spool.open(f)
	if err != nil {
		return nil, nil, err
	}
	defer zip.Close()
	m, err := datapkg.Check(zip, f.Size)
	if err != nil || len(m.Entries) > mission.MaxContents {
		return nil, nil, cmp.Or(err, bad("a package for a mission has %d entries at most", mission.MaxContents))
	}
	left := int64(maxMarksOfPackage)
	err = datapkg.Each(zip, f.Size, m, func(in datapkg.Entry, r io.Reader) error {
		if !strings.EqualFold(path.Ext(in.Path), ".cot") {
			f, err := h.d.spool.add(entry{Name: path.Base(in.Path), Type: typeOf(in.Path), Tool: "private"}, "", r)
			files = append(files, fileOf(f))
			return err
		}
		b, err := io.ReadAll(io.LimitReader(r, left))
		left -= int64(len(b))
		e, fault := cot.ParseXML(b)
		if events = append(events, e); fault != nil {
			return bad("an event of the package is none, or all have more than %d bytes", maxMarksOfPackage)
		}
		return err
	})
	return events, files, err
}

// maxMarksOfPackage bounds the events of one package, which are in memory together.
const maxMarksOfPackage = 4 << 20
