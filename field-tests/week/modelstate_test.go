package week

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
)

// contact is how long two nodes in reach may take to link and exchange what they hold.
const contact = 20 * time.Second

// A model records what people did and saw, through the API alone. Moments are step numbers, from 1.
type model struct {
	*world
	now      int
	hosts    []*host
	users    []*user // by letter
	writers  []*user // all but the archive user
	geo      *geography
	preset   identity.Preset
	hardened bool
	visits   bool      // the policy allows them
	met      bool      // the script is over, and all nodes are on one LAN
	changed  time.Time // when the last step was taken that is not a check

	room     string // as a draft names it
	created  *fact
	mail     []*mail
	removals []*removal
	bans     map[string]*fact
	facts    []*fact

	visitorTexts []visitorText

	archived     map[string]bool // by mark; nil without an archive
	awaitedFiles int             // records that wait for their file, and are written without it at its expiry
	done         map[string]int  // operations that took effect
}

// A host is a node, which several people can share.
type host struct {
	*board
	side       int  // its site, whose nodes share a LAN; negative after the step "leave"
	homeSide   int  // the site that it has left
	ntp        bool // its clock is disciplined while it is right
	gateway    bool // it has credentials for the core
	bridge     bool // it serves TAK clients
	fills      bool // the script fills its disk
	wrecked    bool // until a new node replaces it
	wrongClock bool // at any time

	stops     bool        // its clock stands still while it is off
	stoppedAt time.Time   // when it was last switched off
	forged    atomic.Bool // NTP vouches for its wrong clock
	setAt     int         // when an operator last set its time

	started      int              // last
	segments     map[string]int64 // the sizes of its files of bundles at that start
	backup       int
	restored     time.Time // last
	rolledBackAt int       // last, by a restore, a lost journal or a wreck
}

// A user is a person with a phone, at their present node.
type user struct {
	*host
	name    string
	account identity.UserID
	token   string                  // empty while logged out
	away    bool                    // the phone is out of the node's range
	view    view                    // at the last look
	copies  map[string]wire.Message // by mark, also of files that are incomplete

	loggedIn   int // first after the last restore
	restores   []rollback
	newKeys    []int
	moved      int         // to a new device, last
	sheet      string      // the recovery phrase
	unsent     map[int]int // messages reported lost, by the moment of the new keys
	warned     int         // last, that messages may be missing
	revocation *fact       // the first
	added      int         // to the room, last
	lost       bool        // with the node, until they have another device

	visit   *visit  // nil at home
	visited []*host // at any time
}

// A rollback is a restore or a lost journal, which undoes on one node what happened between two moments.
type rollback struct{ backup, at int }

// A view is what a user is shown.
type view struct {
	revoked    bool
	expired    bool                    // their new keys were not confirmed in time, and their node says so
	messages   map[string]wire.Message // by mark
	heldBack   []string                // senders
	unknownKey bool                    // mail is held back whose sender cannot be named
	room       wire.Room
	saved      []string
	located    []string // whose position is shown
	others     []string // the marks of visitors' texts, and of anything else that is not mail
}

// A fact is something that was done on one node. Another node surely has it after a contact.
type fact struct {
	by      *user
	at      int
	reached map[*user]int
}

type mail struct {
	*fact
	mark, id   string
	inRoom     bool
	waited     bool // for keys, so it was encrypted at an unknown later moment
	to         []*user
	informed   map[*removal]bool // a member could tell its sender of these at once
	last       wire.Message      // as its sender saw it
	stored     map[*user]int     // on their node, when first
	shown      map[*user]int     // on their phone, when first
	confirmed  map[*user]int     // when the sender first saw it as delivered to them
	knownShown map[*user]int     // when the sender first saw that their phone has it
	erased     map[*user]int     // when they saw it burned, deleted, recalled or expired
	unobserved []*user           // who can have received it while logged out
	recalled   *fact
	approved   int // when the sender agreed to send it to a new key
	isFile     bool
	burns      bool
	expires    time.Time

	written  time.Time
	body     []byte              // of a file
	damaged  map[*user]bool      // on that node's disk, if it was there
	arrived  uint64              // bytes at all recipients, at the last look
	promised map[*user]time.Time // since when an arrival time is shown, without progress
}

// large tells whether the message has a file that travels in chunks.
func (l *mail) large() bool { return len(l.body) >= photoBytes }

// load is what a path must carry for the message, given what it must for a text.
func (l *mail) load(text load) load {
	if l.isFile {
		return fileLoad
	}
	return text
}

// over tells whether nobody needs to get the message any more. Nodes round its expiry.
func (l *mail) over() bool { return l.recalled != nil || time.Until(l.expires) < time.Minute }

// statusOf is what the sender last saw of one recipient.
func (l *mail) statusOf(u *user) wire.Reader {
	for _, r := range l.last.Readers {
		if r.ID == u.uid() {
			return r
		}
	}
	if len(l.last.Readers) > 0 {
		return wire.Reader{}
	}
	return wire.Reader{State: l.last.State, Fetched: l.last.Fetched}
}

type removal struct {
	*fact
	of *user
}

func newModel(w *world, f founded) *model {
	m := &model{world: w, preset: f.Preset, hardened: f.Hardened, visits: f.Visits, created: new(fact), bans: map[string]*fact{}, done: map[string]int{}}
	for _, b := range w.boards {
		m.hosts = append(m.hosts, &host{board: b})
	}
	for who, id := range f.Users {
		u := &user{host: m.hosts[homeNode[who]], name: names[who], account: id, unsent: map[int]int{}, copies: map[string]wire.Message{}}
		m.users = append(m.users, u)
		if who != archiver {
			m.writers = append(m.writers, u)
		}
	}
	return m
}

// residents are the people who have their keys on a node.
func (m *model) residents(h *host) []*user {
	return slices.DeleteFunc(slices.Clone(m.users), func(u *user) bool { return u.host != h || u.lost })
}

func (u *user) uid() string      { return u.account.String() }
func (u *user) fullName() string { return u.name + " " + surname }

func (h *host) request(token, route string, body, out any) error {
	l := h.running()
	if l == nil {
		return errOff
	}
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	method, path, _ := strings.Cut(route, " ")
	return l.socket.request(ctx, apiCall{method: method, path: path, token: token, body: body, webApp: true}, out)
}

func (u *user) ask(route string, body, out any) error     { return u.request(u.token, route, body, out) }
func (h *host) operate(route string, body, out any) error { return h.request("", route, body, out) }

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

// links returns the pairs of people who share a running node, or whose nodes are linked.
func (m *model) links() map[[2]*user]bool {
	out := map[[2]*user]bool{}
	for _, u := range m.users {
		linked := map[identity.NodeID]bool{u.id: u.running() != nil}
		for _, e := range m.network.neighbours(u.id) {
			linked[e.self] = e.Connected(u.id)
		}
		for _, o := range m.users {
			if o != u && linked[o.id] && !o.belowFloor() {
				out[[2]*user{u, o}] = true
			}
		}
	}
	return out
}
