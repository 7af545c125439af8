package week

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"outrider/node"
	"outrider/node/api/wire"
	"outrider/offline/compliance"
)

// contact is how long two nodes in reach may take to link and exchange what they hold.
const contact = 20 * time.Second

// A model records what users did and saw, through the API alone. Moments are step numbers, from 1.
type model struct {
	*world
	now   int
	users []*user
	ntp   bool       // right clocks are disciplined
	geo   *geography // nil in a script without ways

	room     string // as a draft names it
	created  *fact
	mail     []*mail
	removals []*removal
	bans     map[string]*fact
	facts    []*fact

	archived     map[string]bool // by mark; nil without an archive
	awaitedFiles int             // records that wait for their file, and are written without it at its expiry
	done         map[string]int  // operations that took effect
}

type user struct {
	*board
	token  string                  // empty while logged out
	side   int                     // of a partition
	view   view                    // at the last look
	copies map[string]wire.Message // by mark, also of files that are incomplete

	loggedIn   int // first after the last restore
	backup     int
	restores   []rollback
	restored   time.Time // last
	newKeys    []int
	unsent     map[int]int // messages reported lost, by the moment of the new keys
	warned     int         // last, that messages may be missing
	revocation *fact       // the first
	added      int         // to the room, last
	lost       bool        // with the node
	wrongClock bool        // at any time
}

// A rollback is a restore, which undoes on one node what happened between two moments.
type rollback struct{ backup, at int }

// A view is what a user is shown.
type view struct {
	revoked    bool
	messages   map[string]wire.Message // by mark
	heldBack   []string                // senders
	unknownKey bool                    // mail is held back whose sender cannot be named
	room       wire.Room
	saved      []string
}

// A fact is something that was done on one node. Another node surely has it after a contact.
type fact struct {
	by      *user
	at      int
	reached map[*user]int
}

type mail struct {
	*fact
	mark, id string
	inRoom   bool
	waited   bool // for keys, so it was encrypted at an unknown later moment
	to       []*user
	barred   map[*user]string  // who must not read it, and why
	informed map[*removal]bool // a member could tell its sender of these at once
	last     wire.Message      // as its sender saw it
	shown    map[*user]int     // when first

	written  time.Time
	body     []byte              // of a file
	damaged  map[*user]bool      // on that node's disk, if it was there
	arrived  uint64              // bytes at all recipients, at the last look
	promised map[*user]time.Time // since when an arrival time is shown, without progress
}

// large tells whether the message has a file that travels in chunks.
func (l *mail) large() bool { return len(l.body) >= photoBytes }

type removal struct {
	*fact
	of *user
}

func newModel(w *world) *model {
	m := &model{world: w, created: new(fact), bans: map[string]*fact{}, done: map[string]int{}}
	for _, b := range w.boards {
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			l.socket.api.Rooms = true
			o.Around.Disk = nil // it has no faults here
			o.Around.Synced = func() bool { return m.ntp && b.clockError.Load() == 0 }
		}
		m.users = append(m.users, &user{board: b, unsent: map[int]int{}, copies: map[string]wire.Message{}})
	}
	return m
}

func (u *user) uid() string      { return u.owner.id.String() }
func (u *user) fullName() string { return u.name + " " + surname }

func (u *user) request(token, route string, body, out any) error {
	l := u.running()
	if l == nil {
		return errOff
	}
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	method, path, _ := strings.Cut(route, " ")
	return l.socket.request(ctx, apiCall{method: method, path: path, token: token, body: body}, out)
}

func (u *user) ask(route string, body, out any) error     { return u.request(u.token, route, body, out) }
func (u *user) operate(route string, body, out any) error { return u.request("", route, body, out) }

// get reads what a user can always read.
func (u *user) get(path string, out any) {
	if err := u.ask("GET "+path, nil, out); err != nil {
		u.w.fail("api: %s cannot read %s: %v", u.name, path, err)
	}
}

func (u *user) newKeySince(at int) bool { return u.nextKey(at) > 0 }

// nextKey is when the keys of a moment were replaced, or 0.
func (u *user) nextKey(at int) int {
	if i := slices.IndexFunc(u.newKeys, func(k int) bool { return k > at }); i >= 0 {
		return u.newKeys[i]
	}
	return 0
}

// knowsOfGaps tells whether the user was warned after their last new keys or restore.
func (u *user) knowsOfGaps() bool {
	return u.warned > 0 && !u.newKeySince(u.warned-1) && !slices.ContainsFunc(u.restores, func(r rollback) bool { return r.at >= u.warned })
}

// rolledBack tells whether a restore has undone a moment.
func (u *user) rolledBack(at int) bool {
	return slices.ContainsFunc(u.restores, func(r rollback) bool { return r.backup <= at && at < r.at })
}

// forgot tells whether the user's own record of a moment is gone.
func (u *user) forgot(at int) bool { return u.lost || u.newKeySince(at) || u.rolledBack(at) }

func (v view) hasMember(u *user) bool {
	return slices.ContainsFunc(v.room.Members, func(s wire.RoomMember) bool { return s.ID == u.uid() })
}

func (m *model) newFact(by *user) *fact {
	f := &fact{by: by, at: m.now, reached: map[*user]int{by: m.now}}
	m.facts = append(m.facts, f)
	return f
}

// heldBy tells whether a user's node surely has the fact.
func (f *fact) heldBy(u *user) bool {
	return f.reached[u] > 0 && !u.lost && !u.rolledBack(f.reached[u])
}

// inTime tells whether a node surely had the fact before its author's key ended.
func (f *fact) inTime(u *user) bool {
	return f.heldBy(u) && (f.by.revocation == nil || f.reached[u] < f.by.revocation.at) &&
		!slices.ContainsFunc(f.by.newKeys, func(k int) bool { return f.at < k && k <= f.reached[u] })
}

// pass lets time go by, and notes which nodes have been linked throughout its second half.
func (m *model) pass(d time.Duration) {
	if d < contact {
		time.Sleep(d)
		return
	}
	time.Sleep(d / 2)
	before := m.links()
	time.Sleep(d / 2)
	for pair := range m.links() {
		if before[pair] {
			m.inform(pair[0], pair[1])
		}
		for _, f := range m.facts {
			if before[pair] && f.by == pair[0] && f.heldBy(f.by) && !f.heldBy(pair[1]) {
				f.reached[pair[1]] = m.now
			}
		}
	}
}

// inform notes the removals that a linked member could report to the sender of this step's message.
func (m *model) inform(sender, member *user) {
	for _, l := range m.mail {
		for _, r := range m.removals {
			if l.at == m.now && l.by == sender && sender.loggedIn == m.now && member.token != "" && m.steady(member) && r.inTime(member) {
				l.informed[r] = true
			}
		}
	}
}

func (m *model) links() map[[2]*user]bool {
	out := map[[2]*user]bool{}
	for _, u := range m.users {
		for _, e := range m.network.neighbours(u.id) {
			if e.Connected(u.id) {
				out[[2]*user{u, m.users[slices.IndexFunc(m.users, func(o *user) bool { return o.id == e.self })]}] = true
			}
		}
	}
	return out
}

// look reads all that a logged-in user is shown.
func (m *model) look(u *user) {
	if u.token == "" {
		return
	}
	if u == m.users[archiver] {
		m.readArchive(u)
		return
	}
	var (
		session wire.Session
		notices wire.Archive
		convs   wire.Conversations
		drawer  wire.Drawer
	)
	if u.revocation != nil { // only a login tells
		m.must(u.operate("POST /v1/session", wire.Login{User: u.uid(), Password: userPassword}, &session))
		m.must(u.request(session.Token, "DELETE /v1/session", nil, nil))
	}
	u.get("/v1/archive", &notices)
	u.get("/v1/conversations", &convs)
	u.view = view{revoked: session.Revoked != wire.Time{}, messages: map[string]wire.Message{}}
	for _, r := range notices.Refused {
		switch {
		case r.Code == "unsent" && len(u.newKeys) > 0:
			u.unsent[slices.Max(u.newKeys)] = r.Count
		case r.Code == "incomplete" && len(u.newKeys)+len(u.restores) > 0:
			u.warned = m.now
		case r.Code == "unknown_key":
			u.view.unknownKey = true
		case r.Code == "unsent" || r.Code == "incomplete":
			m.fail("false alarm: %s is told %s", u.name, r.Code)
		}
		for _, p := range r.From {
			u.view.heldBack = append(u.view.heldBack, p.ID)
		}
	}
	for _, c := range convs.Conversations {
		var page wire.MessagePage
		u.get("/v1/conversations/"+c.ID+"/messages?limit=200", &page)
		for _, v := range page.Messages {
			m.see(u, v)
		}
	}
	if m.lookAtRoom(u); u.view.hasMember(u) && m.done["save"] > 0 {
		u.get("/v1/drawer?in="+m.room, &drawer)
	}
	for _, e := range drawer.Entries {
		if e.File != nil && e.File.Complete {
			u.view.saved = append(u.view.saved, e.Name)
		}
	}
	slices.Sort(u.view.saved)
}

func (m *model) lookAtRoom(u *user) {
	u.view.room = wire.Room{}
	if m.room == "" {
		return
	}
	if err := u.ask("GET /v1/rooms/"+m.room, nil, &u.view.room); err != nil && !wire.Is(err, "not_found") {
		m.fail("api: %s cannot read the room: %v", u.name, err)
	}
}

func (m *model) see(u *user, v wire.Message) {
	mark := v.Words()
	if v.File != nil {
		mark = v.File.Name
	}
	i := slices.IndexFunc(m.mail, func(l *mail) bool { return l.mark == mark || l.by == u && l.id == v.ID })
	if i < 0 {
		return
	}
	l := m.mail[i]
	if _, twice := u.view.messages[l.mark]; twice {
		m.fail("duplicate: %s has %s twice", u.name, l.mark)
	}
	if why := l.barred[u]; why != "" {
		m.fail("disclosed: %s reads %s, but %s", u.name, l.mark, why)
	}
	u.copies[l.mark] = v
	switch {
	case l.by == u:
		l.last = v
	case v.File != nil && !v.File.Complete:
		return
	case l.shown[u] == 0:
		if v.File != nil && !m.open(u, l, v.ID) {
			return
		}
		l.shown[u] = m.now
	}
	u.view.messages[l.mark] = v
}

// open reads a file that is shown as complete. Only damage to the user's own disk may prevent that.
func (m *model) open(u *user, l *mail, id string) bool {
	var body []byte
	switch err := u.ask("GET /v1/files/"+id, nil, &body); {
	case l.damaged[u] && wire.Is(err, damage...):
		return false
	case err != nil:
		m.fail("api: %s cannot read the file %s: %v", u.name, l.mark, err)
	case !bytes.Equal(body, l.body):
		m.fail("corrupt: %s reads %.40q in %s", u.name, body, l.mark)
	}
	return true
}

// readArchive reads the records that the archiver would write. In a script with ways it also
// takes them from the queue, because only then does the node state what is proven complete.
func (m *model) readArchive(u *user) {
	if m.archived == nil {
		return
	}
	if m.geo == nil {
		clear(m.archived)
	}
	var q wire.ArchiveQueue
	u.get("/v1/archive/queue?limit=100", &q)
	m.awaitedFiles = q.Files
	done := wire.ArchiveDone{Head: wire.ArchiveEnd{N: q.Head.N + 1, Hash: strings.Repeat("01", 32)}}
	for _, e := range q.Entries {
		done.IDs = append(done.IDs, e.ID)
		for _, r := range m.records(e.Records) {
			m.archived[r.Said()] = true
		}
	}
	if m.geo != nil && len(done.IDs) > 0 {
		m.must(u.ask("POST /v1/archive/done", done, nil))
	}
}

func (m *model) records(lines []json.RawMessage) []compliance.Record {
	out := make([]compliance.Record, len(lines))
	for i, line := range lines {
		if err := json.Unmarshal(line, &out[i]); err != nil {
			m.fail("api: %v", err)
		}
	}
	return out
}
