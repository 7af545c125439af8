package week

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/api/wire"
	"outrider/node/home"
)

func (m *model) login(u *user) error {
	if u.token != "" {
		return nil
	}
	if u.lost || u.belowFloor() {
		return errImpossible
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

func (m *model) walkAway(u *user, _ string) error {
	m.look(u)
	u.away = true
	return nil
}

func (m *model) comeBack(u *user, _ string) error {
	m.endVisit(u)
	u.away = false
	return m.login(u)
}

// joinLink has an admin's node invite a person, or with again give them new keys.
func (h *host) joinLink(name string, again bool) (link wire.AddedUser, err error) {
	q := wire.NewUser{Name: name + " " + surname, Again: again, AdminPassword: adminPassword, Addrs: []string{address + ":7410"}}
	err = h.operate("POST /v1/network/users", q, &link)
	return link, err
}

// newKey is an admin's reset: after a forgotten password, a revocation or the loss of a node.
func (m *model) newKey(u *user, admin string) error {
	if u.running() == nil && !u.wrecked {
		return errOff
	}
	m.endVisit(u)
	q := wire.NewCode{Name: u.fullName(), AdminPassword: adminPassword}
	if a := m.named(admin); a.host != u.host {
		link, err := a.joinLink(u.name, true)
		refused := err != nil && strings.Contains(err.Error(), "would already have expired")
		if refused || err == nil && u.wrecked && time.Now().After(link.Expires.Time) {
			m.heedClockWarning(a.host)
			link, err = a.joinLink(u.name, true)
		}
		if err != nil {
			return err
		}
		if u.wrecked {
			return m.rejoin(u, a, link)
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
	m.noteNewDevice(u)
	return nil
}

func (m *model) noteNewDevice(u *user) {
	if u.lost {
		u.restores = append(u.restores, rollback{0, m.now})
	}
	u.lost, u.moved = false, m.now
	u.backup = 0 // it lacks the device
	u.forgetView()
}

func (u *user) forgetView() {
	clear(u.view.messages)
	clear(u.copies)
}

// rejoin replaces a wrecked node at the admin's site. The new one has no modem and no access to the core.
func (m *model) rejoin(u, admin *user, link wire.AddedUser) error {
	u.kills++
	h, err := node.Init(u.dir())
	if err != nil {
		return err
	}
	_, _, err = h.Join(context.Background(), home.JoinRequest{Link: link.Link, LinkPassword: []byte(*link.Password), Password: []byte(userPassword)}, trustedClock{})
	u.id, u.side = h.ID(), admin.side
	m.must(errors.Join(err, h.Close()))
	u.wrecked, u.gateway = false, false
	u.newKeys = append(u.newKeys, m.now)
	m.noteNewDevice(u)
	u.clockError.Store(0)
	u.stoppedAt = time.Time{}
	m.setAccess(byPacket, u.host, absent)
	m.setAccess(byCore, u.host, absent)
	m.boot(u.host)
	m.pass(contact)
	return nil
}

// confirmNewKeys does at once what an admin's node does an hour after a join link was used.
// No node runs for that long before days are skipped.
func (m *model) confirmNewKeys() {
	if m.done["newkey"] == 0 {
		return
	}
	m.pass(contact)
	for _, admin := range m.hosts[:admins] {
		if m.usable(admin) {
			m.must(admin.operate("POST /v1/network/renew", wire.AdminCall{AdminPassword: adminPassword}, nil))
		}
	}
	m.pass(contact)
}

// newKeyExpired tells whether a person's new keys can have expired unconfirmed, and their node warns of it.
func (m *model) newKeyExpired(u *user) bool {
	if len(u.newKeys) == 0 || time.Since(m.begin) < identity.ProvisionalGrace {
		return false
	}
	var status wire.Status
	m.must(u.operate("GET /v1/status", nil, &status))
	return slices.ContainsFunc(status.Warnings, func(w wire.Warning) bool { return w.Code == "user_expired" })
}

// acceptExpiredResets has the admins do what their list of expired certificates advises.
func (m *model) acceptExpiredResets() {
	for _, admin := range m.hosts[:admins] {
		if m.done["newkey"] == 0 || !m.usable(admin) {
			continue
		}
		var list wire.Enrolments
		m.must(admin.operate("GET /v1/network/enrolments", nil, &list))
		for _, e := range list.Endings {
			if e.Why == "reset" {
				m.trace("%s accepts the new keys of %s", admin.name, e.Name)
				m.must(admin.operate("POST /v1/network/enrolments/accept", wire.AdminCall{Who: e.ID, AdminPassword: adminPassword}, nil))
				return // the other admin may hear of it
			}
		}
	}
}

// printSheet notes what is needed if the person's node is lost.
func (m *model) printSheet(u *user) {
	var sheet wire.Sheet
	m.must(u.ask("POST /v1/recovery", wire.Password{Password: userPassword}, &sheet))
	u.sheet = sheet.Words
}

// recoverBySheet moves a person from a wrecked node to that of an admin, who revokes their other devices.
func (m *model) recoverBySheet(u *user, admin string) error {
	if !u.lost || u.revocation != nil || len(u.newKeys) > 0 {
		return errImpossible
	}
	m.endVisit(u)
	at := m.named(admin).host
	var s wire.Session
	if err := at.operate("POST /v1/recovery/restore", wire.Restore{Words: u.sheet, Password: userPassword}, &s); err != nil {
		return err
	}
	u.host, u.token = at, s.Token
	m.noteNewDevice(u)
	var list wire.Credentials
	u.get("/v1/credentials", &list)
	loss := wire.Loss{AdminPassword: adminPassword}
	for _, c := range list.Credentials {
		if c.Kind == wire.CredentialDevice && !c.Current {
			loss.Devices = append(loss.Devices, c.ID)
		}
	}
	if len(loss.Devices) > 0 { // or it has expired
		m.must(at.operate("POST /v1/admin/lost", loss, nil))
	}
	return nil
}

// revocable leaves people to compare.
func (m *model) revocable(u *user) bool {
	return u.revocation == nil && m.done["revoke"]+m.done["lose"] < 2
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

// lose is a capture: an admin revokes the node and everybody on it.
func (m *model) lose(u *user, admin string) error {
	if !m.revocable(u) || u.lost || !m.dispensable(u.host) {
		return errImpossible
	}
	if err := m.named(admin).operate("POST /v1/network/revocations", wire.AdminCall{Kind: "node", Who: u.id.String(), AdminPassword: adminPassword}, nil); err != nil {
		return err
	}
	people := m.residents(u.host)
	m.must(m.wreck(u.host))
	for _, o := range people {
		if o.revocation == nil {
			m.must(m.revokeUser(o, admin))
		}
	}
	return nil
}
