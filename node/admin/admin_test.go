package admin

import (
	"crypto/sha256"
	"log/slog"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/offline/roster"
)

// An office is a certifier with a network of its own, by a clock that the test sets.
type office struct {
	t         *testing.T
	now       time.Time
	up        time.Duration
	sure      bool
	root      *identity.RootRecord
	rootKey   identity.RootKey
	admin     home.Signer
	board     identity.PrivateKey
	ahead     Ahead
	roster    *roster.Roster
	certifier *Certifier
	here      []identity.UserID
}

func (o *office) Now() time.Time { return o.now }
func (o *office) Trusted() bool  { return o.sure }

func must[T any](t *testing.T, v T, err error) T {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func key(word string) identity.PrivateKey {
	return identity.PrivateKeyFromSeed(sha256.Sum256([]byte(word)))
}

func newOffice(t *testing.T) *office {
	o := &office{t: t, now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), sure: true, board: key("board")}
	root, rootKey, err := identity.CreateRoot("eagle", identity.PresetStandard, o.now)
	o.root, o.rootKey = must(t, root, err), rootKey
	cert, err := rootKey.IssueAdmin(root.ID(), identity.Certificate{Key: key("admin").Public(), Roles: identity.RoleAdmin, NotBefore: o.now, NotAfter: o.now.Add(Lease)})
	o.admin = home.Signer{Key: key("admin"), Cert: must(t, cert, err)}
	o.ahead, err = SignAhead(root.ID(), rootKey, o.admin.Key.Public(), o.board.Public(), o.now)
	must(t, 0, err)
	o.roster = roster.New(root, []identity.NetworkSecret{{Generation: 1}}, o, slog.New(slog.DiscardHandler))
	if err := o.roster.SetOwn(identity.Chain{o.issue(o.admin.Key, identity.Certificate{Class: identity.ClassNode, Key: o.board.Public()}, roster.NodeLease), o.admin.Cert}); err != nil {
		t.Fatal(err)
	}
	o.certifier = NewCertifier(CertifierDeps{
		Roster: o.roster, Network: root.ID(), Now: o.Now, Elapsed: func() time.Duration { return o.up }, Certain: o.Trusted,
		Publish: o.tell, Here: func() []identity.UserID { return o.here },
	})
	return o
}

func (o *office) issue(by identity.PrivateKey, c identity.Certificate, lease time.Duration) identity.Certificate {
	o.t.Helper()
	c.NotBefore, c.NotAfter = o.now, o.now.Add(lease)
	c, err := identity.Issue(o.root.ID(), by, c)
	return must(o.t, c, err)
}

func (o *office) tell(objects []roster.Object) error {
	o.t.Helper()
	for _, x := range objects {
		payload, err := o.roster.Seal(x)
		must(o.t, 0, err)
		if v := o.roster.Judge(payload); v.Code != roster.Accept {
			o.t.Fatalf("kind %d: %v", x.Kind, v.Err)
		}
		must(o.t, 0, o.roster.Apply(payload))
	}
	return nil
}

// redeem uses a link for a user and a node; who tells the keys apart.
func (o *office) redeem(name, who string, roles identity.Role, lease time.Duration) {
	o.t.Helper()
	id, ticket := sha256.Sum256([]byte(name)), key("ticket "+name)
	d := o.issue(o.admin.Key, identity.Certificate{Class: identity.ClassDelegate, Subject: id[:16], Key: ticket.Public(), Generation: 1, Roles: identity.RoleUser | identity.RoleNode | roles}, lease)
	user := o.issue(ticket, identity.Certificate{Class: identity.ClassUser, Subject: id[:16], Key: key("user " + who).Public(), Generation: 1, Roles: roles}, lease)
	node := o.issue(ticket, identity.Certificate{Class: identity.ClassNode, Subject: id[:16], Key: key("node " + who).Public(), Generation: 1}, lease)
	must(o.t, 0, o.tell([]roster.Object{roster.Certificate(identity.Chain{user, d, o.admin.Cert}), roster.Certificate(identity.Chain{node, d, o.admin.Cert})}))
}

func (o *office) renew(want Done) {
	o.t.Helper()
	if got, err := o.certifier.Renew(o.board, o.ahead); err != nil || got != want {
		o.t.Fatalf("at %v: renewed %+v, %v, want %+v", o.now, got, err, want)
	}
}

func (o *office) pass(d time.Duration) { o.now, o.up = o.now.Add(d), o.up+d }

// A person has an hour to decide against who used a link; then they stay.
func TestConfirmedAfterAnHour(t *testing.T) {
	o := newOffice(t)
	o.redeem("bravo", "bravo", 0, 37*24*time.Hour)
	o.renew(Done{})
	o.pass(59 * time.Minute)
	o.renew(Done{})
	o.pass(time.Minute)
	o.renew(Done{Users: 1, Nodes: 1})
	o.renew(Done{})
	for _, p := range o.roster.Places() {
		if p.Provisional || p.Ends.After(o.now.Add(roster.Lease(p.Cert.Class))) {
			t.Errorf("a place of class %v stands on a link: %v, ends %v", p.Cert.Class, p.Provisional, p.Ends)
		}
	}
}

// Guests end on the day that was set, and conflicts are for a person; both are
// shown, with the reason.
func TestNotByItself(t *testing.T) {
	o := newOffice(t)
	o.redeem("guest", "guest", identity.RoleGuest, identity.GuestLease)
	o.redeem("charlie", "one", 0, 20*24*time.Hour)
	o.redeem("charlie", "two", 0, 20*24*time.Hour)
	o.pass(2 * time.Hour)
	o.renew(Done{})
	o.pass(2 * time.Hour)
	o.renew(Done{})
	why := map[Why]int{}
	for _, e := range Endings(o.roster, o.now) {
		why[e.Why]++
	}
	if why[WhyGuest] != 2 || why[WhyConflict] != 4 || len(why) != 2 {
		t.Errorf("endings: %v", why)
	}
	o.pass(30 * 24 * time.Hour)
	o.renew(Done{}) // after the end, too
	if got := Endings(o.roster, o.now); len(got) != 4 {
		t.Errorf("after the end: %+v", got)
	}
}

// An expired link must not take an account over by itself, since its use can be backdated.
func TestAnExpiredResetWaitsForAnAdmin(t *testing.T) {
	const lease = 24*time.Hour + identity.ProvisionalGrace
	o := newOffice(t)
	id := sha256.Sum256([]byte("bravo"))
	old := o.issue(o.admin.Key, identity.Certificate{Class: identity.ClassUser, Subject: id[:16], Key: key("old").Public()}, roster.UserLease)
	must(t, 0, o.tell([]roster.Object{roster.Certificate(identity.Chain{old, o.admin.Cert})}))
	o.redeem("bravo", "new", 0, lease)
	if _, found := o.roster.ExpiredReset(old.UserID()); found {
		t.Error("a fresh reset counts as expired")
	}
	o.pass(lease + time.Hour)
	o.renew(Done{Nodes: 1})
	if got, err := o.certifier.Serve(o.admin); err != nil || got.Users != 0 {
		t.Errorf("the admin key certified %+v, %v, want no user", got, err)
	}
	if got := Troubles(o.roster, o.now); len(got) != 1 || got[0].Why != whyReset {
		t.Errorf("troubles = %+v, want the reset", got)
	}
	e, err := (&Office{Deps: Deps{Roster: o.roster}}).findEnrolment(old.UserID().String())
	if err != nil || len(e.Users) != 1 || e.Users[0].Key != key("user new").Public() {
		t.Errorf("an admin can accept %d keys, %v, want the new one", len(e.Users), err)
	}
}

// A clock that stands in another year issues nothing, until somebody vouches
// for it or the date has gone on for days.
func TestWrongYear(t *testing.T) {
	o := newOffice(t)
	o.redeem("bravo", "bravo", 0, 37*24*time.Hour)
	o.sure = false
	o.renew(Done{})
	o.now = o.now.AddDate(9, 0, 0)
	o.renew(Done{})
	o.pass(steadyClockPeriod - time.Minute)
	o.renew(Done{})
	o.pass(time.Minute)
	o.renew(Done{Users: 1, Nodes: 1})
}

// A board whose clock is ahead turns nobody away who used a link: what it confirms
// them with counts at once, by the clocks of others and by its own once that is set.
func TestConfirmedByAClockThatIsAhead(t *testing.T) {
	const ahead = 72 * time.Hour
	o := newOffice(t)
	o.redeem("bravo", "bravo", 0, 7*24*time.Hour+identity.ProvisionalGrace)
	o.pass(6 * 24 * time.Hour)
	o.now, o.sure = o.now.Add(ahead), false
	o.renew(Done{Users: 1, Nodes: 1}) // the link is over, by this clock
	o.now, o.sure = o.now.Add(-ahead), true
	if _, ok := o.roster.Node(key("node bravo").Public().NodeID()); !ok {
		t.Error("the node is not admitted")
	}
	if got := o.roster.Users(); len(got) != 1 || got[0].Ended {
		t.Errorf("users: %+v", got)
	}
}

// What the board's own users have dated by its clock does not vouch for that clock.
func TestOwnUsersVouchForNoClock(t *testing.T) {
	o := newOffice(t)
	o.redeem("bravo", "bravo", 0, 400*24*time.Hour)
	user := sha256.Sum256([]byte("bravo"))
	o.now, o.sure = o.now.AddDate(0, 10, 0), false
	device := identity.Certificate{Subject: user[:16], Generation: 1, NotBefore: o.now, NotAfter: o.now.AddDate(0, 1, 0)}
	device, err := identity.IssueDevice(o.root.ID(), key("user bravo"), key("device"), device)
	must(t, 0, err)
	ticket := o.roster.Places()[0].Ticket
	must(t, 0, o.tell([]roster.Object{roster.Certificate(identity.Chain{device, o.user(), ticket, o.admin.Cert})}))
	o.here = []identity.UserID{identity.UserID(user[:16])}
	o.renew(Done{})
	o.pass(autoConfirmDelay)
	o.renew(Done{})
	o.here = nil
	o.renew(Done{})
	o.pass(autoConfirmDelay)
	o.renew(Done{Users: 1, Nodes: 1})
}

// user is the certificate of the only user.
func (o *office) user() identity.Certificate {
	for _, p := range o.roster.Places() {
		if p.Cert.Class == identity.ClassUser {
			return p.Cert
		}
	}
	o.t.Fatal("nobody is here")
	return identity.Certificate{}
}

// The admin's certificate and the renewing one follow each other for decades,
// each with the usual lease, and what they sign never outlasts them.
func TestAheadForDecades(t *testing.T) {
	o := newOffice(t)
	raw, err := o.ahead.Encode()
	again, err2 := ParseAhead(raw)
	must(t, 0, err)
	must(t, 0, err2)
	for years := range 50 {
		at := o.now.AddDate(years, 0, 0)
		a, r := again.AdminNow(at), currentCertificate(again.Renewer, at)
		if a.Class != identity.ClassAdmin || !r.Renews() || r.Key != o.board.Public() {
			t.Fatalf("after %d years: %+v, %+v", years, a, r)
		}
		if a.NotAfter.Sub(a.NotBefore) != Lease || r.NotAfter.Before(at.Add(roster.NodeLease)) {
			t.Fatalf("after %d years: from %v to %v", years, r.NotBefore, r.NotAfter)
		}
	}
	if !again.Lasts(o.admin.Key.Public(), o.board.Public(), o.now) || again.Lasts(o.admin.Key.Public(), key("other").Public(), o.now) || again.Lasts(o.admin.Key.Public(), o.board.Public(), o.now.AddDate(40, 0, 0)) {
		t.Error("it does not know when to sign again")
	}
	if _, err := ParseAhead(raw[:len(raw)-1]); err == nil {
		t.Error("a damaged file was read")
	}
}

func FuzzParseAhead(f *testing.F) {
	f.Add([]byte{0xa2, 1, 0x80, 2, 0x80})
	f.Fuzz(func(t *testing.T, raw []byte) {
		a, err := ParseAhead(raw)
		if err == nil {
			again, err := a.Encode()
			if err != nil || string(again) != string(raw) {
				t.Errorf("%x became %x, %v", raw, again, err)
			}
		}
	})
}
