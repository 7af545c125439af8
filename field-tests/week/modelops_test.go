package week

import (
	"errors"
	"fmt"
	"testing/synctest"
	"time"

	"outrider/node/api/wire"
)

// An operation is what a step can do. An error means that it was refused and has changed nothing.
type operation func(m *model, u *user, arg string) error

// wholeScript is the operation of a setting, which is read before any node starts.
func wholeScript(*model, *user, string) error { return nil }

// onHost makes an operation of something that happens to a person's node.
func onHost(do func(*model, *host) error) operation {
	return func(m *model, u *user, _ string) error { return do(m, u.host) }
}

// sends makes the operation that sends a kind of message. As a recipient, "-" is the room.
func sends(kind mailKind) operation {
	return func(m *model, u *user, to string) error { return m.send(u, m.named(to), kind) }
}

// operations also has the wayOperations and the checkOperations.
var operations = map[string]operation{
	"preset": wholeScript,
	"ntp":    wholeScript, // for the named nodes, or with "-" for all
	"rate":   wholeScript, // of all links, in bits a second
	"silent": wholeScript, // links end by their timeout

	"archive": (*model).nameArchive,
	"soften":  (*model).soften,
	"ban":     (*model).ban,

	"send":   sends(mailKind{}),
	"say":    sends(mailKind{}),
	"flash":  sends(mailKind{precedence: "flash"}),
	"file":   sends(mailKind{fileBytes: 1}),
	"photo":  sends(mailKind{fileBytes: photoBytes}),
	"burn":   sends(mailKind{burnSeconds: 5}),
	"brief":  sends(mailKind{life: 2 * time.Minute}),
	"recall": (*model).recall,
	"delete": (*model).deleteLatest,
	"tak":    (*model).reportPosition,

	"room":   func(m *model, u *user, without string) error { return m.create(u, without, false) },
	"group":  func(m *model, u *user, without string) error { return m.create(u, without, true) },
	"add":    (*model).add,
	"remove": (*model).remove,
	"title":  (*model).retitle,
	"save":   (*model).save,
	"unsave": (*model).unsave,

	"login":  func(m *model, u *user, _ string) error { return m.login(u) },
	"logout": func(m *model, u *user, _ string) error { return m.logout(u) },
	"away":   (*model).walkAway,
	"back":   (*model).comeBack,
	"newkey": (*model).newKey, // names the admin, as do the next three
	"sheet":  (*model).recoverBySheet,
	"revoke": (*model).revokeUser,
	"lose":   (*model).lose,

	"visit":   (*model).visitNode, // names somebody at that node; "back" ends the visit
	"visitor": (*model).writeAsVisitor,

	"on":      onHost((*model).switchOn),
	"off":     onHost((*model).switchOff),
	"restart": func(m *model, u *user, _ string) error { return m.restart(u.host, func() error { return nil }) },
	"wreck":   onHost((*model).wreck),
	"backup":  onHost((*model).backUp),
	"restore": onHost((*model).restore),
	"journal": onHost((*model).loseJournal),
	"sector":  onHost((*model).damageKeys),
	"clock":   (*model).setClock,
	"skip":    (*model).skip,
	"leave":   onHost((*model).leave),
	"return":  onHost((*model).comeHome),
	"split":   (*model).split,
	"meet":    func(m *model, _ *user, _ string) error { m.meet(); return nil },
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

func (m *model) nameArchive(admin *user, _ string) error {
	reader := m.users[archiver]
	m.must(m.switchOn(reader.host))
	m.must(admin.operate("POST /v1/configs", wire.NewConfig{Group: "default", Compliance: new(reader.uid()), Push: true, AdminPassword: adminPassword}, nil))
	m.archived = map[string]bool{}
	m.pass(contact)
	return nil
}

func (m *model) create(u *user, without string, group bool) error {
	q := wire.NewRoom{RoomSettings: wire.RoomSettings{Title: new("Orders")}, Group: group}
	for _, o := range m.writers {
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

// soften turns off the hardening with which the setup page begins a network.
func (m *model) soften(admin *user, _ string) error {
	err := admin.operate("POST /v1/configs", wire.NewConfig{Group: "default", Settings: map[string]string{"hardened": "off"}, Push: true, AdminPassword: adminPassword}, nil)
	m.hardened = m.hardened && err != nil
	m.pass(2 * time.Second)
	return err
}

func (m *model) ban(admin *user, option string) error {
	err := admin.operate("POST /v1/configs", map[string]any{"group": "default", option: false, "push": true, "admin_password": adminPassword}, nil)
	if err == nil && m.bans[option] == nil {
		m.bans[option] = m.newFact(admin)
	}
	return err
}
