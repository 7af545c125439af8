package week

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing/synctest"
	"time"

	"outrider/mesh/identity/kdf"
	"outrider/node"
	"outrider/node/api/wire"
	backups "outrider/node/board"
	"outrider/node/home"
)

// operations are what a step can do. An error means that it was refused and has changed nothing.
// As a recipient, "-" is the room.
var operations = map[string]func(m *model, u *user, arg string) error{
	"ntp":     func(*model, *user, string) error { return nil }, // holds for the whole script
	"archive": (*model).nameArchive,
	"room":    func(m *model, u *user, without string) error { return m.create(u, without, false) },
	"group":   func(m *model, u *user, without string) error { return m.create(u, without, true) },
	"send":    func(m *model, u *user, to string) error { return m.send(u, m.named(to), "routine", 0) },
	"say":     func(m *model, u *user, _ string) error { return m.send(u, nil, "routine", 0) },
	"flash":   func(m *model, u *user, to string) error { return m.send(u, m.named(to), "flash", 0) },
	"file":    func(m *model, u *user, to string) error { return m.send(u, m.named(to), "routine", 1) },
	"photo":   func(m *model, u *user, to string) error { return m.send(u, m.named(to), "routine", photoBytes) },
	"add":     (*model).add,
	"remove":  (*model).remove,
	"title":   (*model).retitle,
	"save":    (*model).save,
	"unsave":  (*model).unsave,
	"login":   func(m *model, u *user, _ string) error { return m.login(u) },
	"logout":  func(m *model, u *user, _ string) error { return m.logout(u) },
	"restart": func(m *model, u *user, _ string) error { return m.restart(u, func() error { return nil }) },
	"newkey":  (*model).newKey,
	"revoke":  (*model).revokeUser,
	"lose":    (*model).lose,
	"backup":  (*model).backUp,
	"restore": (*model).restore,
	"split":   (*model).split,
	"meet":    func(m *model, _ *user, _ string) error { m.meet(); return nil },
	"ban":     (*model).ban,
	"clock":   (*model).setClock,
}

var errImpossible = errors.New("not possible now")

func (m *model) named(letter string) *user {
	if letter == "-" {
		return nil
	}
	return m.users[letter[0]-'A']
}

func (m *model) must(err error) {
	if err != nil {
		m.fail("api: %v", err)
	}
}

func (m *model) login(u *user) error {
	if u.token != "" {
		return nil
	}
	var s wire.Session
	err := u.operate("POST /v1/session", wire.Login{User: u.uid(), Password: userPassword}, &s)
	if err != nil && !errors.Is(err, errOff) {
		m.fail("locked out: %s cannot log in: %v", u.name, err)
	}
	u.token, u.loggedIn = s.Token, cmp.Or(u.loggedIn, m.now)
	return err
}

// logout follows a last look. Virtual time stands still meanwhile, so nothing arrives unseen.
func (m *model) logout(u *user) error {
	if u.token == "" {
		return errImpossible
	}
	m.look(u)
	m.must(u.ask("DELETE /v1/session", nil, nil))
	u.token = ""
	return nil
}

func (m *model) switchOff(u *user) {
	m.look(u)
	m.halt(u.board)
	u.token = ""
}

func (m *model) restart(u *user, meanwhile func() error) error {
	if u.running() == nil {
		return errOff
	}
	m.switchOff(u)
	m.must(meanwhile())
	m.start(u.board)
	return nil
}

func (m *model) nameArchive(admin *user, _ string) error {
	reader := m.users[archiver]
	m.start(reader.board)
	m.must(m.login(reader))
	m.must(admin.operate("POST /v1/configs", wire.NewConfig{Group: "default", Compliance: new(reader.uid()), Push: true, AdminPassword: adminPassword}, nil))
	m.archived = map[string]bool{}
	m.pass(contact)
	return nil
}

func (m *model) create(u *user, without string, group bool) error {
	q := wire.NewRoom{RoomSettings: wire.RoomSettings{Title: new("Orders")}, Group: group}
	for _, o := range m.users[:writers] {
		if o != u && o != m.named(without) {
			q.Members, o.added = append(q.Members, o.uid()), m.now
		}
	}
	var r wire.Room
	err := u.ask("POST /v1/rooms", q, &r)
	m.room, m.created, u.added = r.In, m.newFact(u), m.now
	return err
}

// enter logs a member of the room in.
func (m *model) enter(u *user) error {
	if err := m.login(u); err != nil {
		return err
	}
	synctest.Wait()
	if m.lookAtRoom(u); !u.view.hasMember(u) {
		return errImpossible
	}
	return nil
}

func (m *model) add(u *user, whom string) error {
	if m.enter(u) != nil || u.view.hasMember(m.named(whom)) {
		return errImpossible
	}
	err := u.ask("POST /v1/rooms/"+m.room+"/add", wire.RoomPeople{Members: []string{m.named(whom).uid()}}, nil)
	if err == nil {
		m.named(whom).added = m.now
	}
	return err
}

func (m *model) remove(u *user, whom string) error {
	if m.enter(u) != nil || !u.view.hasMember(m.named(whom)) || len(u.view.room.Members) < 3 {
		return errImpossible
	}
	err := u.ask("POST /v1/rooms/"+m.room+"/remove", wire.RoomPeople{Members: []string{m.named(whom).uid()}}, nil)
	if err == nil {
		m.removals = append(m.removals, &removal{m.newFact(u), m.named(whom)})
	}
	return err
}

func (m *model) retitle(u *user, _ string) error {
	if err := m.enter(u); err != nil {
		return err
	}
	return u.ask("POST /v1/rooms/"+m.room+"/settings", wire.RoomSettings{Title: new(fmt.Sprint("Orders ", m.now))}, nil)
}

func (m *model) save(u *user, _ string) error {
	if err := m.enter(u); err != nil {
		return err
	}
	name := fmt.Sprint("saved", m.now)
	return u.ask("POST /v1/drawer/files?in="+m.room+"&name="+name, []byte(name), nil)
}

func (m *model) unsave(u *user, _ string) error {
	if err := m.enter(u); err != nil {
		return err
	}
	var d wire.Drawer
	if u.get("/v1/drawer?in="+m.room, &d); len(d.Entries) == 0 {
		return errImpossible
	}
	return u.ask("POST /v1/drawer/remove", wire.DrawerChange{In: m.room, ID: d.Entries[0].ID}, nil)
}

// photoBytes is a file of three chunks.
const photoBytes = 36_000

// send writes to one user, or with nil to the room. It sends a file of at least fileBytes, or with 0 a text.
func (m *model) send(u, to *user, precedence string, fileBytes int) (err error) {
	l := &mail{mark: fmt.Sprintf("%c%d", u.name[0], m.now), inRoom: to == nil, barred: map[*user]string{}, shown: map[*user]int{}, informed: map[*removal]bool{}}
	l.body, l.damaged, l.promised = []byte(l.mark), map[*user]bool{}, map[*user]time.Time{}
	for len(l.body) < fileBytes {
		l.body = append(l.body, byte(rand.Uint32())) // which does not compress
	}
	draft, query := wire.Draft{In: m.room, Precedence: precedence}, "in="+m.room
	if l.inRoom {
		err = m.enter(u)
	} else {
		draft.In, draft.To, query, err = "", to.uid(), "to="+to.uid(), m.login(u)
	}
	switch {
	case err != nil:
	case fileBytes > 0:
		err = u.ask("POST /v1/files?name="+l.mark+"&"+query, l.body, &l.last)
	default:
		err = u.ask("POST /v1/messages", wire.NewText{Draft: draft, Text: l.mark}, &l.last)
	}
	if err != nil {
		return err
	}
	l.fact, l.id, l.written = m.newFact(u), l.last.ID, time.Now()
	l.waited = l.last.State == "waiting-for-keys"
	for _, o := range m.users[:writers] {
		switch {
		case o == u:
		case o == to || l.inRoom && u.view.hasMember(o):
			l.to = append(l.to, o)
		default:
			l.barred[o] = "it is not addressed to them"
		}
	}
	m.mail = append(m.mail, l)
	return nil
}

// newKey is a forgotten password, or the return of a revoked user.
func (m *model) newKey(u *user, admin string) error {
	q := wire.NewCode{Name: u.fullName(), AdminPassword: adminPassword}
	if a := m.named(admin); a != u {
		var link wire.AddedUser
		if err := a.operate("POST /v1/network/users", wire.NewUser{Name: u.fullName(), Again: true, AdminPassword: adminPassword, Addrs: []string{address + ":7410"}}, &link); err != nil {
			return err
		}
		if u.lost {
			return m.rejoin(u, link)
		}
		q = wire.NewCode{Name: u.fullName(), Link: link.Link, LinkPassword: *link.Password}
	}
	_ = m.logout(u) // they may be logged out already
	var code wire.Code
	if err := u.operate("POST /v1/codes", q, &code); err != nil {
		return err
	}
	var s wire.Session
	if err := u.operate("POST /v1/codes/redeem", wire.RedeemedCode{Code: code.Code, Password: userPassword, NewKey: true}, &s); err != nil {
		return err
	}
	if s.UserID != u.uid() {
		m.fail("api: new keys have made %s another user", u.name)
	}
	u.token, u.newKeys = s.Token, append(u.newKeys, m.now)
	u.backup = 0 // it needs the forgotten password
	return nil
}

// rejoin brings the user of a lost node back on a new one, with all nodes in reach.
func (m *model) rejoin(u *user, link wire.AddedUser) error {
	u.kills++
	h, err := node.Init(u.dir())
	if err != nil {
		return err
	}
	_, _, err = h.Join(context.Background(), home.JoinRequest{Link: link.Link, LinkPassword: []byte(*link.Password), Password: []byte(userPassword)}, trustedClock{})
	u.id, u.lost, u.backup = h.ID(), false, 0
	m.must(errors.Join(err, h.Close()))
	u.newKeys, u.restores = append(u.newKeys, m.now), append(u.restores, rollback{0, m.now})
	u.clockError.Store(0)
	m.meet()
	m.start(u.board)
	m.pass(contact)
	return nil
}

// revocable leaves two users to compare.
func (m *model) revocable(u *user) bool {
	return u.revocation == nil && m.done["revoke"]+m.done["lose"] < writers-2
}

func (m *model) revokeUser(u *user, admin string) error {
	if !m.revocable(u) {
		return errImpossible
	}
	err := m.named(admin).operate("POST /v1/network/revocations", wire.AdminCall{Kind: "user", Who: u.uid(), AdminPassword: adminPassword}, nil)
	if err == nil {
		u.revocation = m.newFact(m.named(admin))
	}
	return err
}

func (m *model) lose(u *user, admin string) error {
	if !m.revocable(u) {
		return errImpossible
	}
	if err := m.named(admin).operate("POST /v1/network/revocations", wire.AdminCall{Kind: "node", Who: u.id.String(), AdminPassword: adminPassword}, nil); err != nil {
		return err
	}
	m.switchOff(u)
	u.lost = true
	m.must(m.revokeUser(u, admin))
	return nil
}

func (u *user) backupFile() string { return filepath.Join(u.root, "backup") }

func (m *model) backUp(u *user, _ string) error {
	if u.running() == nil {
		return errOff
	}
	_, err := backups.Save(context.Background(), backups.Saving{Dir: u.dir(), File: u.backupFile(), Password: []byte(userPassword), Cost: kdf.Floor()})
	m.must(err)
	u.backup = m.now
	return nil
}

func (m *model) restore(u *user, _ string) error {
	// Restores are told apart by the minute of the node's clock.
	if u.backup == 0 || len(u.restores) > 1 || len(u.restores) > 0 && u.wrongClock {
		return errImpossible
	}
	return m.restart(u, func() error {
		f, err := os.Open(u.backupFile())
		if err != nil {
			return err
		}
		defer f.Close()
		u.kills++
		u.restores, u.loggedIn = append(u.restores, rollback{u.backup, m.now}), 0
		time.Sleep(max(time.Second, time.Until(u.restored.Add(2*time.Minute))))
		u.restored = time.Now()
		_, err = backups.Restore(context.Background(), backups.Restoring{Dir: u.dir(), File: f, Password: []byte(userPassword), Now: time.Now().Add(time.Duration(u.clockError.Load()))})
		return err
	})
}

// split takes one or two nodes out of reach of all others.
func (m *model) split(u *user, with string) error {
	if u.side = m.now; with != "-" {
		m.named(with).side = m.now
	}
	m.connect()
	return nil
}

// connect puts the nodes of each side into reach of each other, and those that a link joins.
func (m *model) connect() {
	for i, a := range m.users {
		for _, b := range m.users[:i] {
			m.network.setInRange(a.id, b.id, a.side == b.side || m.geo != nil && m.geo.joins(byLink, a, b))
		}
	}
}

func (m *model) meet() {
	for _, u := range m.users {
		u.side = 0
	}
	m.connect()
}

func (m *model) ban(admin *user, option string) error {
	err := admin.operate("POST /v1/configs", map[string]any{"group": "default", option: false, "push": true, "admin_password": adminPassword}, nil)
	if err == nil && m.bans[option] == nil {
		m.bans[option] = m.newFact(admin)
	}
	return err
}

// setClock restarts a node with its clock off by so much. One node of a script has a faulty clock:
// several that agree are evidence, by design.
func (m *model) setClock(u *user, offset string) error {
	off, err := time.ParseDuration(offset)
	if m.must(err); slices.ContainsFunc(m.users, func(o *user) bool { return o != u && o.wrongClock }) {
		return errImpossible
	}
	return m.restart(u, func() error {
		u.clockError.Store(int64(off))
		u.wrongClock = u.wrongClock || off != 0
		return nil
	})
}
