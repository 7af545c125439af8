package board

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/mesh/lazyregexp"
)

// Times and limits of how people are shown.
const (
	goneTime       = 5 * time.Minute  // how long a stale track (a device's last position) stays; after this time ATAK itself drops the track and its contact
	contactTime    = 24 * time.Hour   // lifetime of a contact without a position; such contacts are renewed hourly
	DefaultSpan    = 75 * time.Second // how long a position is valid if its sender gave no span; ATAK uses the same for its own
	maxTransitTime = 24 * time.Hour   // the longest time that a position may take through the mesh
	maxTracks      = 16               // per person
	maxContacts    = 1000
)

// A Position is a device's location. If they are not known, HAE and CE are cot.Unknown, and Course
// and Speed are negative.
type Position struct {
	Lat, Lon, HAE, CE float64
	Course            float64 // degrees from true north
	Speed             float64 // metres per second
	Time              time.Time
	Span              time.Duration // how long it is valid
	How               string        // as in an event: m-g, h-e
	Callsign          string        // the device's callsign, if it has one
	Note              string

	// Team, Role and Type are reported by the device, and may be empty.
	Team, Role, Type string
	Battery          int    // percent
	Track            int    // for the user's own position: the device's number at this node
	Device           string // for another user's position: distinguishes their devices
	UID              string // the uid that the device gives itself
}

// People maintains the contacts and tracks that one user's TAK clients see. A contact is an
// entry that a client can write to, and a track is one device's marker on the map. A person's
// first track also serves as their contact. A person without a track is a contact without a
// location. Events are queued under mu, so that an older one never follows a newer one.
type People struct {
	Config

	mu     sync.Mutex
	listed map[PersonID]Person // the people who are shown as contacts
	tracks map[PersonID]*[maxTracks]*track
	teams  map[PersonID]string // the team of each person's first track when it was removed
}

// NewPeople returns the People for a session.
func NewPeople(c Config) *People {
	return &People{Config: c, tracks: map[PersonID]*[maxTracks]*track{}, teams: map[PersonID]string{}}
}

// A track is the last position of one of a person's devices.
type track struct {
	at     Position
	until  time.Time // when the track is removed
	of     Person
	shared bool // another person has used the same callsign
}

func (ps *People) located(id PersonID) bool { return ps.tracks[id] != nil && ps.tracks[id][0] != nil }

// Teams returns the team colours that a person's devices report. If the person's first track
// was removed, the colour that it last had is included.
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

// note records a position, unless a newer one of the same device is known. It returns the
// track's number, and whether the position was new. The number is negative if the person has
// too many tracks.
func (ps *People) note(ctx context.Context, p Person, at Position, now time.Time) (n int, isNew bool) {
	id := p.ID
	if ps.tracks[id] == nil {
		ps.tracks[id] = new([maxTracks]*track)
	}
	list := ps.tracks[id][:]
	n = slices.IndexFunc(list, func(t *track) bool { return t != nil && at.UID != "" && t.at.UID == at.UID })
	if n < 0 {
		n = slices.IndexFunc(list, func(t *track) bool { return t != nil && t.at.Device == at.Device })
	}
	var old track
	if n >= 0 {
		old = *list[n]
		at.UID = cmp.Or(at.UID, old.at.UID)
		if at.Time.Before(old.at.Time) && !old.at.Time.After(now) || at == old.at { // a fix dated in the future must not block later ones
			return n, false
		}
	} else {
		n = slices.Index(list, nil)
		if n < 0 {
			return n, false
		}
	}
	remaining := min(at.Time.Sub(now), 0) + cmp.Or(at.Span, DefaultSpan)
	list[n] = &track{at, now.Add(max(remaining, 0) + goneTime), p, old.shared}
	ps.wake()
	if namer, ok := ps.Desk.(trackNamer); ok && at.UID != "" {
		namer.NameTrack(id, trackUID(id, n), at.UID)
	}
	if at.Callsign != old.at.Callsign {
		ps.distinguish(ctx, list[n])
	}
	return n, true
}

// A trackNamer is a Session that is told which device a track belongs to, before the track is shown.
type trackNamer interface {
	NameTrack(of PersonID, track, device string)
}

func trackUID(id PersonID, n int) string {
	if n == 0 {
		return uidOf(id)
	}
	return "OUTRIDER.device." + strconv.Itoa(n+1) + "." + string(id)
}

// unitType matches the CoT types that a person may have: friendly ones only. Otherwise a user could
// appear as an enemy, or send a command.
var unitType = lazyregexp.New(`^a-f(-\w+)+$`)

// UsualType is the CoT type of a friendly ground unit, which is the clients' default.
const UsualType = "a-f-G-U-C"

// person returns the event that describes track n of a person, without a location. Only the first
// track has an endpoint, which makes it a contact: messages go to a person, not to a device.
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
	if unitType().MatchString(at.Type) {
		e.Type = at.Type
	}
	if at.Battery > 0 {
		e.Detail = append(e.Detail, cot.E("status", "battery", strconv.Itoa(at.Battery)))
	}
	return e
}

// Track returns the position event for track n of a person. It has the times of the fix, so that a
// client shows its true age and greys it out when it is stale.
func (v Voice) Track(p Person, n int, team string, at Position) cot.Event {
	e := v.person(p, n, team, at)
	if fix := at.Time.UTC().Truncate(time.Millisecond); !at.Time.IsZero() && fix.Before(e.Time) { // a sender's fast clock must not date the event in the future
		span := e.Span() // before Start changes
		e.Time = fix
		e.Start = fix
		e.Stale = fix.Add(span)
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

// contact returns the event for a person without a position, in the form that ATAK sends when
// it has no GPS fix. The event is backdated, so that any real position is newer and replaces
// it, even one that was long in transit.
func (v Voice) contact(p Person, team string) cot.Event {
	e := v.person(p, 0, team, Position{How: "h-g-i-g-o", Span: contactTime})
	if back := e.Time.Add(-maxTransitTime); back.Unix() > 0 {
		e.Time = back
	}
	return e
}

// Moved shows a position on all clients if it is new. The client "newcomer", which may be nil,
// gets the track's newest position even if this one is not new.
func (ps *People) Moved(ctx context.Context, p Person, at Position, newcomer Screen) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	n, isNew := ps.note(ctx, p, at, ps.Now())
	if n < 0 {
		ps.Losses.Add(stream.Position, stream.TooMany, 1)
		for _, c := range ps.Desk.Screens() {
			c.Repeat(p.Name + " has more than " + strconv.Itoa(maxTracks) + " devices: a position of a further one is not shown.")
		}
		return
	}
	for _, c := range ps.Desk.Screens() {
		if isNew || c == newcomer {
			ps.show(ctx, c, ps.tracks[p.ID][n], n)
		}
	}
}

// Meet updates the clients' contacts from the roster: it shows people who are new or renamed, and
// removes those who have left the network.
func (ps *People) Meet(ctx context.Context) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	list, err := ps.Desk.Contacts(ctx)
	if err != nil {
		return // retried with the next change or client
	}
	before, clients := ps.listed, ps.Desk.Screens()
	ps.listed = make(map[PersonID]Person, len(list))
	for _, p := range list[:min(len(list), maxContacts)] {
		ps.listed[p.ID] = p
		if before != nil && before[p.ID].Name != p.Name { // on the first call, Introduce shows the contacts to each client
			ps.present(ctx, p, clients...)
		}
	}
	for id := range before {
		if _, stays := ps.listed[id]; !stays && !ps.located(id) {
			showAll(clients, ps.TakeOff(uidOf(id), UsualType))
		}
	}
}

// present shows a person as a contact, unless they have a track. The caller holds mu.
func (ps *People) present(ctx context.Context, p Person, to ...Screen) {
	for _, c := range to {
		if !ps.located(p.ID) {
			c.Show(ps.contact(p, cmp.Or(ps.teams[p.ID], c.TeamOf(ctx, p.ID))))
		}
	}
}

// Introduce sends a client a contact for everybody without a track. A client can write only to its
// contacts.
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

// NextExpiry returns when Forget has to remove the first track, or the zero time if there is none.
func (ps *People) NextExpiry() (first time.Time) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, list := range ps.tracks {
		for _, t := range list {
			if t != nil && (first.IsZero() || t.until.Before(first)) {
				first = t.until
			}
		}
	}
	return first
}

// Forget removes tracks that have been stale for goneTime. Their owners remain contacts.
func (ps *People) Forget(ctx context.Context) {
	now := ps.Now()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for id, list := range ps.tracks {
		for n, t := range list {
			if t == nil || now.Before(t.until) {
				continue
			}
			list[n] = nil
			if n == 0 {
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
