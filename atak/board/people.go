package board

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// Times and limits of how people are shown.
const (
	goneTime    = 5 * time.Minute  // a track stays as an old one; ATAK by itself drops it then, and the contact with it
	contactTime = 24 * time.Hour   // a contact without a position holds; it is renewed each hour
	DefaultSpan = 75 * time.Second // a position goes stale when its sender said nothing, as ATAK's own do
	longestWay  = 24 * time.Hour   // of a position through the mesh
	maxTracks   = 16               // of one person
	maxContacts = 1000
)

// A Position is where somebody is. HAE and CE are cot.Unknown when not known,
// course and speed negative.
type Position struct {
	Lat, Lon, HAE, CE float64
	Course            float64 // degrees from true north
	Speed             float64 // metres per second
	Time              time.Time
	Span              time.Duration // for how long it holds
	How               string        // as in an event: m-g, h-e
	Callsign          string        // of the device, if it has one
	Note              string

	// What a device says of itself; all may be empty.
	Team, Role, Type string
	Battery          int    // percent
	Track            int    // of the user's own: which of their devices at this node
	Device           string // of another's: tells their devices apart
	UID              string // that the device gives itself
}

// People are those whom the clients of a session are shown. A person's first track is their
// contact; without one the contact is nowhere. Events are queued under mu, so that none
// overtakes a newer one.
type People struct {
	Config

	mu     sync.Mutex
	listed map[PersonID]Person
	tracks map[PersonID]*[maxTracks]*track
	teams  map[PersonID]string // that a first track had when it went
}

// NewPeople makes those of a session.
func NewPeople(c Config) *People {
	return &People{Config: c, tracks: map[PersonID]*[maxTracks]*track{}, teams: map[PersonID]string{}}
}

// A track is one device of a person.
type track struct {
	at     Position
	until  time.Time // then it is gone
	of     Person
	shared bool // somebody else has had its callsign
}

func (ps *People) located(id PersonID) bool { return ps.tracks[id] != nil && ps.tracks[id][0] != nil }

// Teams returns the colours that a person's devices name. Who has gone keeps the last one.
func (ps *People) Teams(id PersonID) (colours []string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.tracks[id] == nil {
		return nil
	}
	for n, t := range ps.tracks[id] {
		if t != nil {
			colours = append(colours, t.at.Team)
		} else if n == 0 {
			colours = append(colours, ps.teams[id])
		}
	}
	return slices.DeleteFunc(colours, func(s string) bool { return s == "" })
}

// note takes a position, unless a newer one of its device is here. It returns the number
// of its track, which is negative when there is no room.
func (ps *People) note(ctx context.Context, p Person, at Position, now time.Time) (n int, news bool) {
	id := p.ID
	if ps.tracks[id] == nil {
		ps.tracks[id] = new([maxTracks]*track)
	}
	list := ps.tracks[id][:]
	if n = slices.IndexFunc(list, func(t *track) bool { return t != nil && at.UID != "" && t.at.UID == at.UID }); n < 0 {
		n = slices.IndexFunc(list, func(t *track) bool { return t != nil && t.at.Device == at.Device })
	}
	var old track
	if n >= 0 {
		old = *list[n]
		at.UID = cmp.Or(at.UID, old.at.UID)
		if at.Time.Before(old.at.Time) && !old.at.Time.After(now) || at == old.at { // a fix from the future blocks nothing
			return n, false
		}
	} else if n = slices.Index(list, nil); n < 0 {
		return n, false
	}
	left := min(at.Time.Sub(now), 0) + cmp.Or(at.Span, DefaultSpan)
	list[n] = &track{at, now.Add(max(left, 0) + goneTime), p, old.shared}
	if namer, ok := ps.Desk.(trackNamer); ok && at.UID != "" {
		namer.NameTrack(id, trackUID(id, n), at.UID)
	}
	if at.Callsign != old.at.Callsign {
		ps.distinguish(ctx, list[n])
	}
	return n, true
}

// A Session may want to know which device a track shows, before the track is shown.
type trackNamer interface {
	NameTrack(of PersonID, track, device string)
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

// UsualType is a friend on the ground, as clients are by default.
const UsualType = "a-f-G-U-C"

// person is an event that says who somebody is. Only the first track has an endpoint,
// which makes it a contact: what is written goes to a person, not to a device.
func (v Voice) person(p Person, n int, team string, at Position) cot.Event {
	callsign := cmp.Or(at.Callsign, p.Name)
	if n > 0 && at.Callsign == "" {
		callsign += " (" + strconv.Itoa(n+1) + ")"
	}
	contact := cot.E("contact", "callsign", callsign)
	if n == 0 {
		contact.Set("endpoint", ViaServer)
	}
	e := v.Event(trackUID(p.ID, n), UsualType, cmp.Or(at.How, "h-e"), cmp.Or(max(at.Span, 0), DefaultSpan), contact, cot.E("uid", "Droid", callsign),
		cot.E("__group", "name", cmp.Or(at.Team, team), "role", cmp.Or(at.Role, "Team Member")),
		cot.E("takv", "device", "node", "platform", "Outrider", "os", "linux", "version", v.Version))
	if unitType.MatchString(at.Type) {
		e.Type = at.Type
	}
	if at.Battery > 0 {
		e.Detail = append(e.Detail, cot.E("status", "battery", strconv.Itoa(at.Battery)))
	}
	return e
}

// Track is where somebody is. Its times are those of the fix, so that a client
// shows its true age and grays it when it is over.
func (v Voice) Track(p Person, n int, team string, at Position) cot.Event {
	e := v.person(p, n, team, at)
	if fix := at.Time.UTC().Truncate(time.Millisecond); !at.Time.IsZero() && fix.Before(e.Time) { // a clock ahead of ours makes nothing newer than now
		e.Time, e.Start, e.Stale = fix, fix, fix.Add(e.Span())
	}
	e.Point = cot.Point{Lat: at.Lat, Lon: at.Lon, HAE: at.HAE, CE: at.CE, LE: cot.Unknown}
	if at.Speed >= 0 && at.Course >= 0 {
		e.Detail = append(e.Detail, cot.E("track", "speed", decimal(at.Speed), "course", decimal(at.Course)))
	}
	var remarks []string
	if e.Callsign() != p.Name {
		remarks = append(remarks, p.Name)
	}
	if at.Note != "" {
		remarks = append(remarks, at.Note)
	}
	if len(remarks) > 0 {
		r := cot.E("remarks")
		r.Text = strings.Join(remarks, ": ")
		e.Detail = append(e.Detail, r)
	}
	return e
}

func decimal(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// contact is somebody without a position, as ATAK tells of itself without a fix. It is dated
// back, so that a position that was long under way is newer still.
func (v Voice) contact(p Person, team string) cot.Event {
	e := v.person(p, 0, team, Position{How: "h-g-i-g-o", Span: contactTime})
	if back := e.Time.Add(-longestWay); back.Unix() > 0 {
		e.Time = back
	}
	return e
}

// Moved shows a newer position to all screens, or the newest to one that has come.
func (ps *People) Moved(ctx context.Context, p Person, at Position, newcomer Screen) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	n, news := ps.note(ctx, p, at, ps.Now())
	if n < 0 {
		ps.Losses.Add(stream.Position, stream.TooMany, 1)
		for _, c := range ps.Desk.Screens() {
			c.Repeat(p.Name + " has more than " + strconv.Itoa(maxTracks) + " devices: a position of a further one is not shown.")
		}
		return
	}
	for _, c := range ps.Desk.Screens() {
		if news || c == newcomer {
			ps.show(ctx, c, ps.tracks[p.ID][n], n)
		}
	}
}

// Meet follows the roster: who is new or has another name is shown to the clients, who has
// left the network is taken off.
func (ps *People) Meet(ctx context.Context) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	list, err := ps.Desk.Contacts(ctx)
	if err != nil {
		return // the next change or client asks again
	}
	before, clients := ps.listed, ps.Desk.Screens()
	ps.listed = make(map[PersonID]Person, len(list))
	for _, p := range list[:min(len(list), maxContacts)] {
		if ps.listed[p.ID] = p; before != nil && before[p.ID].Name != p.Name { // the first time each client is introduced
			ps.present(ctx, p, clients...)
		}
	}
	for id := range before {
		if _, stays := ps.listed[id]; !stays && !ps.located(id) {
			showAll(clients, ps.TakeOff(uidOf(id), UsualType))
		}
	}
}

// present makes a contact of somebody who has no track; the caller holds mu.
func (ps *People) present(ctx context.Context, p Person, to ...Screen) {
	for _, c := range to {
		if !ps.located(p.ID) {
			c.Show(ps.contact(p, cmp.Or(ps.teams[p.ID], c.TeamOf(ctx, p.ID))))
		}
	}
}

// Introduce makes contacts of all without a track: a client writes to nobody else.
func (ps *People) Introduce(ctx context.Context, c Screen) {
	ps.Meet(ctx)
	ps.mu.Lock()
	listed := ps.listed // replaced, never changed
	ps.mu.Unlock()
	for id := range listed {
		c.Pace(ctx)
		ps.mu.Lock()
		if p, still := ps.listed[id]; still {
			ps.present(ctx, p, c)
		}
		ps.mu.Unlock()
	}
}

// Forget takes tracks off the maps that have been old for a while. Their people stay
// contacts.
func (ps *People) Forget(ctx context.Context) {
	now := ps.Now()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for id, list := range ps.tracks {
		for n, t := range list {
			if t == nil || now.Before(t.until) {
				continue
			}
			if list[n] = nil; n == 0 {
				ps.teams[id] = t.at.Team
			}
			showAll(ps.Desk.Screens(), ps.TakeOff(trackUID(id, n), UsualType))
			if p, listed := ps.listed[id]; listed && n == 0 {
				ps.present(ctx, p, ps.Desk.Screens()...)
			}
		}
	}
}

func showAll(clients []Screen, e cot.Event) {
	for _, c := range clients {
		c.Show(e)
	}
}
