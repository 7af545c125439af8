package admin

import (
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

func TestInviterReplacesNoConfirmedKeys(t *testing.T) {
	h, alice, bob := founded(t)
	keys := Keys{Home: h, Roster: at(t, h, rightClock{time.Now()}).Roster}
	a, err := keys.Open(t.Context(), []byte(adminPassword))
	must(t, 0, err)
	s, err := keys.unseal(t.Context(), []byte(adminPassword))
	root, err := identity.RootKeyFromSeed(must(t, s, err).RootSeed)
	must(t, 0, err)
	a.Cert.Key, a.Cert.Roles, a.Cert.Generation = key("inviter").Public(), identity.RoleIssue, identity.Appointed
	cert, err := root.IssueAdmin(h.Network().ID, a.Cert)
	must(t, 0, err)
	must(t, 0, keys.save(t.Context(), []byte(adminPassword), keyFileContent{AdminSeed: key("inviter").Seed(), Admin: cert.Raw()}))

	again := func(user identity.UserID) error {
		_, err := keys.InviteUser(t.Context(), UserRequest{Name: carolName, User: user, Generation: 2, Addrs: bob.Addrs, AdminPassword: []byte(adminPassword)})
		return err
	}
	wantError(t, again(alice), chat.ErrRole)
	if err := again(bob.User); err != nil {
		t.Errorf("another link for a user who has not joined: %v", err)
	}
	_, err = NewAccounts(at(t, h, rightClock{time.Now()}), Doors{}).prepareByAdmin(t.Context(), NewCode{Name: aliceName, AdminPassword: []byte(adminPassword)})
	wantError(t, err, chat.ErrRole)
}

// push publishes a version of a policy.
func (o *office) push(c policy.Config, by home.Signer) identity.SignedConfig {
	o.t.Helper()
	c.Group, c.Pushed, c.NotBefore = policy.Default, true, o.now
	s, err := c.Sign(o.root.ID(), by.Key)
	must(o.t, 0, err)
	must(o.t, 0, o.tell([]roster.Object{roster.Config(s)}))
	return s
}

func (o *office) appoint(roles identity.Role) home.Signer {
	o.t.Helper()
	cert, err := o.rootKey.IssueAdmin(o.root.ID(), identity.Certificate{Key: key("appointed").Public(), Roles: roles, Generation: identity.Appointed, NotBefore: o.now, NotAfter: o.now.Add(Lease)})
	must(o.t, 0, o.tell([]roster.Object{roster.Certificate(identity.Chain{must(o.t, cert, err)})}))
	return home.Signer{Key: key("appointed"), Cert: cert}
}

// reissued is what the founder signs in place of a removed admin's version.
func (o *office) reissued(kept identity.SignedConfig) policy.Config {
	o.t.Helper()
	s, err := Council{&Office{Deps: Deps{Roster: o.roster}}}.reissue(kept, o.admin, time.Time{})
	c, err := policy.Read(must(o.t, s, err))
	return must(o.t, c, err)
}

func TestReissuedPolicyKeepsTheArchiveUser(t *testing.T) {
	keeper, pinned := identity.UserID{9}, identity.PublicKey{9}
	for _, c := range []policy.Config{{Compliance: identity.UserID{8}}, {Switches: policy.Allowed, Withdrawn: true}} {
		o := newOffice(t)
		o.push(policy.Config{Sequence: 1, Compliance: keeper, ReaderKey: pinned}, o.admin)
		c.Sequence = 2
		got := o.reissued(o.push(c, o.appoint(identity.RoleConfig)))
		if got.Sequence != 2 || got.Withdrawn || got.Compliance != keeper || got.ReaderKey != pinned {
			t.Errorf("%+v", got)
		}
	}
}

func TestReissuedPolicyKeepsAConcurrentBan(t *testing.T) {
	o := newOffice(t)
	gone := o.appoint(identity.RoleAdmin)
	o.push(policy.Config{Sequence: 1, Switches: policy.Switches{Files: true}}, o.admin)
	theirs := policy.Config{Sequence: 2, Switches: policy.Switches{Location: true}}
	theirs.Follow(nil, gone.Key.Public().ID(), time.Time{})
	if got := o.reissued(o.push(theirs, gone)); got.Switches != (policy.Switches{}) {
		t.Errorf("%+v", got.Switches)
	}
}
