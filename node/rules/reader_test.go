package rules

import (
	"errors"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// issue makes the next version as an admin, and pushes it.
func (m *ministry) issue(by home.Signer, q NewConfig) error {
	m.t.Helper()
	d := m.service
	q.Push = true
	c, from, err := d.nextConfig(q)
	if err != nil {
		return err
	}
	signed, err := d.sign(c, from, q, by)
	if err == nil {
		m.tell(d.Roster, roster.Config(signed))
		err = d.Rules.refresh()
	}
	return err
}

func (m *ministry) mustIssue(by home.Signer, q NewConfig) {
	m.t.Helper()
	if err := m.issue(by, q); err != nil {
		m.t.Fatal(err)
	}
}

// certify gives a user the key of a generation.
func (m *ministry) certify(id identity.UserID, generation uint32) identity.PublicKey {
	m.t.Helper()
	key := identity.PrivateKeyFromSeed([32]byte{id[0], byte(generation)}).Public()
	cert, err := identity.Issue(m.root.ID(), m.admins[0].Key, identity.Certificate{Class: identity.ClassUser, Subject: id[:], Key: key, Generation: generation, NotBefore: m.now, NotAfter: m.now.AddDate(1, 0, 0)})
	if err != nil {
		m.t.Fatal(err)
	}
	m.tell(m.service.Roster, roster.Certificate(identity.Chain{cert, m.admins[0].Cert}))
	return key
}

func TestOnlyAFullAdminNamesTheArchiveUser(t *testing.T) {
	m := newMinistry(t)
	full, lesser, keeper := m.admins[0], m.newAdmin(identity.RoleConfig), identity.UserID{9}
	m.tell(m.service.Roster, roster.Certificate(identity.Chain{lesser.Cert}))
	wantKey := func(when string, key identity.PublicKey) {
		t.Helper()
		if g := m.service.Rules.State().Groups[0]; g.Compliance != keeper || g.ReaderKey != key {
			t.Fatalf("%s: %v with the key %v", when, g.Compliance, g.ReaderKey)
		}
	}
	name, other, none, off := keeper.String(), m.member.String(), "", false
	first := m.certify(keeper, 1)
	m.mustIssue(full, NewConfig{Group: policy.Default, Compliance: &name})
	second := m.certify(keeper, 2)
	for what, q := range map[string]NewConfig{"another user": {Compliance: &other}, "none": {Compliance: &none}, "the new key": {Compliance: &name}, "a withdrawal": {Withdraw: true}} {
		if q.Group = policy.Default; !errors.Is(m.issue(lesser, q), chat.ErrRole) {
			t.Errorf("%s is not refused", what)
		}
	}
	m.mustIssue(lesser, NewConfig{Group: policy.Default, Files: &off})
	wantKey("after a change by the role policy", first)
	m.push(policy.Config{Group: policy.Default, Sequence: 3, Pushed: true, NotBefore: m.now, Compliance: m.member}, lesser)
	wantKey("after a version by an older program", first)
	m.open(true)
	wantKey("after a restart", first)
	m.certify(keeper, 2)
	m.mustIssue(full, NewConfig{Group: policy.Default, Location: &off})
	wantKey("after an unrelated change", first)
	m.mustIssue(full, NewConfig{Group: policy.Default, Compliance: &name})
	wantKey("named again", second)
}
