package atak

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/offline/typed"
)

// Times and limits of how people are shown.
const (
	goneTime    = 5 * time.Minute // a track stays as an old one; ATAK by itself drops it then, and the contact with it
	contactTime = 24 * time.Hour  // a contact without a position holds; it is renewed each hour
	maxTracks   = 16              // of one person
	maxContacts = 1000
)

// The people are those whom the clients of a desk are shown. A person's first track is their
// contact; without one the contact is nowhere. Events are queued under mu, so that none
// overtakes a newer one.
type people struct {
	mu     sync.Mutex
	listed map[PersonID]Person
	tracks map[PersonID]*[maxTracks]*track
}

// A track is one device of a person.
type track struct {
	at    Position
	until time.Time // then it is gone
}

func (ps *people) located(id PersonID) bool { return ps.tracks[id] != nil && ps.tracks[id][0] != nil }

// note takes a position, unless a newer one of its device is here. It returns the number
// of its track, which is negative when there is no room.
func (ps *people) note(id PersonID, at Position, now time.Time) (n int, news bool) {
	if ps.tracks[id] == nil {
		ps.tracks[id] = new([maxTracks]*track)
	}
	list := ps.tracks[id][:]
	if n = slices.IndexFunc(list, func(t *track) bool { return t != nil && t.at.Device == at.Device }); n < 0 {
		n = slices.Index(list, nil)
	} else if old := list[n].at; at.Time.Before(old.Time) || at == old {
		return n, false
	}
	if n >= 0 {
		left := min(at.Time.Sub(now), 0) + cmp.Or(at.Span, defaultSpan)
		list[n] = &track{at, now.Add(max(left, 0) + goneTime)}
	}
	return n, n >= 0
}

func trackUID(id PersonID, n int) string {
	if n == 0 {
		return uidOf(id)
	}
	return "OUTRIDER.device." + strconv.Itoa(n+1) + "." + string(id)
}

// unitType is what a person can be on a map: a friend. Else anybody could pass for an enemy,
// or send a command.
var unitType = regexp.MustCompile(`^a-f(-\w+)+$`)

// usualType is a friend on the ground, as clients are by default.
const usualType = "a-f-G-U-C"

// person is an event that says who somebody is. Only the first track has an endpoint,
// which makes it a contact: what is written goes to a person, not to a device.
func (s *Server) person(p Person, n int, team string, at Position) cot.Event {
	callsign := cmp.Or(at.Callsign, p.Name)
	if n > 0 && at.Callsign == "" {
		callsign += " (" + strconv.Itoa(n+1) + ")"
	}
	contact := cot.E("contact", "callsign", callsign)
	if n == 0 {
		contact.Set("endpoint", viaServer)
	}
	e := s.event(trackUID(p.ID, n), usualType, cmp.Or(at.How, "h-e"), cmp.Or(max(at.Span, 0), defaultSpan), contact, cot.E("uid", "Droid", callsign),
		cot.E("__group", "name", cmp.Or(at.Team, team), "role", cmp.Or(at.Role, "Team Member")),
		cot.E("takv", "device", "node", "platform", "Outrider", "os", "linux", "version", s.cfg.Version))
	if unitType.MatchString(at.Type) {
		e.Type = at.Type
	}
	if at.Battery > 0 {
		e.Detail = append(e.Detail, cot.E("status", "battery", strconv.Itoa(at.Battery)))
	}
	return e
}

// contact is somebody without a position, as ATAK tells of itself without a fix. It is dated
// back, so that a position that was long under way is newer still.
func (s *Server) contact(p Person, team string) cot.Event {
	e := s.person(p, 0, team, Position{How: "h-g-i-g-o", Span: contactTime})
	if back := e.Time.Add(-maxSpan); back.Unix() > 0 {
		e.Time = back
	}
	return e
}

// moved shows a newer position to the clients, or the newest to one that has come.
func (d *desk) moved(ctx context.Context, m Message, newcomer *client) {
	if !d.roll.hears(ctx, m.Group.In) {
		return
	}
	at := d.honest(ctx, m)
	d.mu.Lock()
	if old, known := d.tracks[m.Peer.ID]; !known || !at.Time.Before(old.Time) {
		d.tracks[m.Peer.ID] = m.Position
	}
	d.mu.Unlock()
	d.people.mu.Lock()
	defer d.people.mu.Unlock()
	n, news := d.people.note(m.Peer.ID, at, d.srv.cfg.Now())
	if n < 0 {
		d.srv.lose(stream.Position, stream.TooMany)
		return
	}
	for _, c := range d.all() {
		if news || c == newcomer {
			c.show(d.srv.track(m.Peer, n, d.roll.teamOf(ctx, m.Peer.ID, c), d.people.tracks[m.Peer.ID][n].at))
		}
	}
}

// honest drops a callsign that is somebody else's name.
func (d *desk) honest(ctx context.Context, m Message) Position {
	p := m.Position
	if p.Callsign == "" {
		return p
	}
	people, err := d.user.People(ctx)
	if err != nil || typed.SameName(p.Callsign, d.self.Name) || slices.ContainsFunc(people, func(o Person) bool {
		return o.ID != m.Peer.ID && typed.SameName(o.Name, p.Callsign)
	}) {
		p.Callsign = ""
	}
	return p
}

// meet follows the roster: who is new or has another name is shown to the clients, who has
// left the network is taken off.
func (d *desk) meet(ctx context.Context) {
	ps := &d.people
	ps.mu.Lock()
	defer ps.mu.Unlock()
	list, err := d.contacts(ctx)
	if err != nil {
		return // the next change or client asks again
	}
	before, clients := ps.listed, d.all()
	ps.listed = make(map[PersonID]Person, len(list))
	for _, p := range list[:min(len(list), maxContacts)] {
		if ps.listed[p.ID] = p; before != nil && before[p.ID].Name != p.Name { // the first time each client is introduced
			d.present(ctx, p, clients...)
		}
	}
	for id := range before {
		if _, stays := ps.listed[id]; !stays && !ps.located(id) {
			showAll(clients, d.srv.takeOff(uidOf(id), usualType))
		}
	}
}

// present makes a contact of somebody who has no track; the caller holds people.mu.
func (d *desk) present(ctx context.Context, p Person, to ...*client) {
	for _, c := range to {
		if !d.people.located(p.ID) {
			c.show(d.srv.contact(p, d.roll.teamOf(ctx, p.ID, c)))
		}
	}
}

// introduce makes contacts of all without a track: a client writes to nobody else.
func (d *desk) introduce(ctx context.Context, c *client) {
	d.meet(ctx)
	d.people.mu.Lock()
	listed := d.people.listed // replaced, never changed
	d.people.mu.Unlock()
	for id := range listed {
		c.pace(ctx)
		d.people.mu.Lock()
		if p, still := d.people.listed[id]; still {
			d.present(ctx, p, c)
		}
		d.people.mu.Unlock()
	}
}

// forgetTracks takes tracks off the maps that have been old for a while. Their people stay
// contacts.
func (d *desk) forgetTracks(ctx context.Context) {
	ps, now := &d.people, d.srv.cfg.Now()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for id, list := range ps.tracks {
		for n, t := range list {
			if t == nil || now.Before(t.until) {
				continue
			}
			list[n] = nil
			showAll(d.all(), d.srv.takeOff(trackUID(id, n), usualType))
			if p, listed := ps.listed[id]; listed && n == 0 {
				d.present(ctx, p, d.all()...)
			}
		}
	}
}

func showAll(clients []*client, e cot.Event) {
	for _, c := range clients {
		c.show(e)
	}
}
