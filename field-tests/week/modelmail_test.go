package week

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"outrider/field-tests/takclient"
	"outrider/node/api/wire"
)

// photoBytes is a file of three chunks.
const photoBytes = 36_000

// A mailKind describes a message. The zero value is a routine text with the longest lifetime.
type mailKind struct {
	precedence  string
	fileBytes   int // it is a file of at least this size
	burnSeconds int64
	life        time.Duration
}

func newMail(mark string, kind mailKind) *mail {
	l := &mail{
		mark: mark, body: []byte(mark), isFile: kind.fileBytes > 0, burns: kind.burnSeconds > 0,
		stored: map[*user]int{}, shown: map[*user]int{}, confirmed: map[*user]int{}, knownShown: map[*user]int{}, erased: map[*user]int{},
		informed: map[*removal]bool{}, damaged: map[*user]bool{}, promised: map[*user]time.Time{},
	}
	for len(l.body) < kind.fileBytes {
		l.body = append(l.body, byte(rand.Uint32())) // which does not compress
	}
	return l
}

// send writes to one person, or with nil to the room.
func (m *model) send(u, to *user, kind mailKind) (err error) {
	l := newMail(fmt.Sprintf("%c%d", u.name[0], m.now), kind)
	l.inRoom = to == nil
	draft, query := wire.Draft{In: m.room, Precedence: kind.precedence}, "in="+m.room
	if kind.life > 0 {
		draft.TTLS = new(int64(kind.life.Seconds()))
	}
	if l.inRoom {
		err = m.enter(u)
	} else {
		draft.In, draft.To, query = "", to.uid(), "to="+to.uid()
		err = m.login(u)
	}
	switch {
	case err != nil:
		return err
	case kind.fileBytes > 0:
		err = u.ask("POST /v1/files?name="+l.mark+"&"+query, l.body, &l.last)
	default:
		err = u.ask("POST /v1/messages", wire.NewText{Draft: draft, Text: l.mark, BurnS: kind.burnSeconds}, &l.last)
	}
	if err != nil {
		m.checkRefusal(u, to, err)
		return err
	}
	l.fact, l.id, l.written = m.newFact(u), l.last.ID, time.Now()
	l.expires = l.written.Add(cmp.Or(kind.life, m.preset.MaxDelay()))
	l.waited = l.last.State == "waiting-for-keys" || l.last.State == "failed"
	for _, o := range m.writers {
		if o == to || l.inRoom && o != u && u.view.hasMember(o) {
			l.to = append(l.to, o)
		}
	}
	m.mail = append(m.mail, l)
	return nil
}

// latest returns the newest message that a person has sent, or received, and still sees.
func (m *model) latest(u *user, sent bool) (*mail, error) {
	if err := m.login(u); err != nil {
		return nil, err
	}
	m.watch()
	for _, l := range slices.Backward(m.mail) {
		if u.present() && (l.by == u) == sent && u.view.has(l) && !l.over() {
			return l, nil
		}
	}
	return nil, errImpossible
}

func (m *model) recall(u *user, _ string) error {
	l, err := m.latest(u, true)
	if err != nil {
		return err
	}
	if err := u.ask("POST /v1/messages/"+l.id+"/recall", nil, nil); err != nil {
		return err
	}
	l.recalled = m.newFact(u)
	return nil
}

func (m *model) deleteLatest(u *user, _ string) error {
	l, err := m.latest(u, false)
	if err != nil {
		return err
	}
	if err := u.ask("DELETE /v1/messages/"+u.copies[l.mark].ID, nil, nil); err != nil {
		return err
	}
	l.erased[u] = m.now
	delete(u.copies, l.mark)
	return nil
}

// approve has each sender who is asked agree to send their message to a new key.
func (m *model) approve() {
	for _, l := range m.mail {
		asked := l.last.State == "failed" && l.last.ReasonCode == "key_changed"
		if asked && l.by.present() && l.by.view.has(l) && !l.by.view.revoked && !l.over() {
			err := l.by.ask("POST /v1/messages/"+l.id+"/retry", nil, nil)
			m.trace("%s sends %s to the new key: %v", l.by.name, l.mark, err) // after a refusal it stays late
			l.approved = m.now
		}
	}
}

// takStream is where TAK clients find their node.
const takStream = "127.0.0.1:8089"

// reportPosition enrols a TAK client, which sends two positions to everybody and disconnects.
func (m *model) reportPosition(u *user, _ string) error {
	if m.login(u) != nil || !u.present() || !u.bridge {
		return errImpossible
	}
	var pkg []byte
	if err := u.ask("POST /v1/atak/clients", object{"name": u.fullName(), "password": userPassword, "host": "127.0.0.1"}, &pkg); err != nil {
		return err
	}
	id, err := takclient.Import(pkg)
	if err != nil {
		return err
	}
	client, err := takclient.Dial(context.Background(), takclient.Options{
		Identity: id, Stream: takStream, UID: "ANDROID-" + u.name, Callsign: u.name,
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return u.running().tak.dial(ctx) },
	})
	if err != nil {
		return err
	}
	defer m.watch() // the client has been given messages too
	defer client.Close()
	for _, north := range []float64{48, 48.01} {
		if err := client.Position(north, 11); err != nil {
			return err
		}
		time.Sleep(2 * time.Second)
	}
	return nil
}
