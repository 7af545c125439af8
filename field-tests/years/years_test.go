package years

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
	"outrider/node/admin"
	"outrider/node/home"
	"outrider/node/rewrap"
	"outrider/offline/roster"
)

const day = 24 * time.Hour

// A world is a network and its boards.
type world struct {
	t      *testing.T
	root   *identity.RootRecord
	admin  home.Signer
	secret identity.NetworkSecret
	ahead  admin.Ahead
	boards []*board
	cuts   []func() // of the links there are
}

// end stops what a failed test has left running.
func (w *world) end() {
	for _, b := range w.boards {
		if b.run != nil {
			w.part(b)
		}
	}
}

// A board has a disk and a certificate; the rest is there while it is on.
type board struct {
	w     *world
	name  string
	key   identity.PrivateKey
	chain identity.Chain
	disk  *meshtest.Store
	user  person
	mine  []roster.Object // to be published at the next start

	*run
}

type run struct {
	roster *roster.Roster
	shell  *mesh.Shell
	desk   *admin.Certifier
	stop   func()
}

// A person is a user whose keys lie on one board.
type person struct {
	id           identity.UserID
	user, device identity.PrivateKey
}

func must[T any](t *testing.T, v T, err error) T {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func seeded(word string) identity.PrivateKey {
	return identity.PrivateKeyFromSeed(sha256.Sum256([]byte(word)))
}

// clock is right, and knows it.
type clock struct{}

func (clock) Now() time.Time { return time.Now() }
func (clock) Trusted() bool  { return true }

type judge struct{ *roster.Roster }

func (j judge) Judge(payload []byte) mesh.Verdict {
	v := j.Roster.Judge(payload)
	code := map[roster.Code]mesh.VerdictCode{
		roster.Accept: mesh.VerdictAccept, roster.Superseded: mesh.VerdictSuperseded, roster.Forged: mesh.VerdictForged, roster.Later: mesh.VerdictLater,
	}[v.Code]
	return mesh.Verdict{Code: code, Key: v.Key, Number: v.Number, NotAfter: v.End, Urgent: v.Kind == roster.KindRevocation}
}

// found makes a network. The password is typed here and never again.
func found(t *testing.T) *world {
	root, rootKey, err := identity.CreateRoot("eagle", identity.PresetStandard, time.Now())
	must(t, root, err)
	key, now := seeded("admin"), time.Now()
	w := &world{t: t, root: root, secret: identity.NetworkSecret{Generation: 1, Secret: sha256.Sum256([]byte("secret"))}}
	cert, err := rootKey.IssueAdmin(root.ID(), identity.Certificate{Key: key.Public(), Roles: identity.RoleAdmin, NotBefore: now, NotAfter: now.Add(admin.Lease)})
	w.admin = home.Signer{Key: key, Cert: must(t, cert, err)}
	f := w.board("founder")
	w.ahead, err = admin.SignAhead(root.ID(), rootKey, key.Public(), f.key.Public(), now)
	must(t, 0, err)
	self := w.issue(w.admin.Key, identity.Certificate{Class: identity.ClassNode, Key: f.key.Public(), NotAfter: now.Add(roster.NodeLease)})
	f.chain = identity.Chain{self, w.admin.Cert}
	user := w.issue(w.admin.Key, identity.Certificate{Class: identity.ClassUser, Subject: f.user.id[:], Key: f.user.user.Public(), Generation: 1, NotAfter: now.Add(roster.UserLease)})
	f.mine = []roster.Object{roster.Certificate(identity.Chain{w.admin.Cert}), roster.Certificate(f.chain), roster.Certificate(identity.Chain{user, w.admin.Cert}), w.profile(f)}
	return w
}

func (w *world) issue(by identity.PrivateKey, c identity.Certificate) identity.Certificate {
	w.t.Helper()
	if c.NotBefore.IsZero() {
		c.NotBefore = time.Now().Add(-admin.Backdate)
	}
	c, err := identity.Issue(w.root.ID(), by, c)
	return must(w.t, c, err)
}

func (w *world) profile(b *board) roster.Object {
	o, err := roster.Profile(w.root.ID(), b.user.id, b.name, 1, w.admin.Key)
	return must(w.t, o, err)
}

func (w *world) board(name string) *board {
	id := sha256.Sum256([]byte("user " + name))
	b := &board{w: w, name: name, key: seeded("node " + name), disk: meshtest.NewStore(uint64(len(w.boards) + 1)), user: person{identity.UserID(id[:16]), seeded("user " + name), seeded("device " + name)}}
	w.boards = append(w.boards, b)
	return b
}

// invite makes a board that joins with a link of seven days. Later links are
// made with the admin password, which is typed for the link alone.
func (w *world) invite(name string) *board {
	w.t.Helper()
	b, now := w.board(name), time.Now()
	by := w.admin
	if c := w.ahead.AdminNow(now); c.Class == identity.ClassAdmin {
		by.Cert = c
	}
	ticket := seeded("ticket " + name)
	d := w.issue(by.Key, identity.Certificate{
		Class: identity.ClassDelegate, Subject: b.user.id[:], Key: ticket.Public(), Generation: 1, Roles: identity.RoleUser | identity.RoleNode, NotAfter: now.Add(37 * day),
	})
	redeem := func(c identity.Certificate) identity.Chain {
		c.Subject, c.Generation, c.NotBefore, c.NotAfter = d.Subject, 1, d.NotBefore, d.NotAfter
		return identity.Chain{w.issue(ticket, c), d, by.Cert}
	}
	b.chain = redeem(identity.Certificate{Class: identity.ClassNode, Key: b.key.Public()})
	user := redeem(identity.Certificate{Class: identity.ClassUser, Key: b.user.user.Public()})
	b.mine = []roster.Object{roster.Certificate(user), roster.Certificate(b.chain)}
	w.boards[0].mine = append(w.boards[0].mine, w.profile(b))
	return b
}

// start turns a board on: the roster comes from the disk, as in the product.
func (b *board) start() {
	t, w := b.w.t, b.w
	r := roster.New(w.root, []identity.NetworkSecret{w.secret}, clock{}, slog.New(slog.DiscardHandler))
	if err := r.SetOwn(b.chain); err != nil {
		t.Fatal(err)
	}
	tag := identity.ControlTag(w.secret.TagKey())
	var held []rewrap.Held
	for rec, err := range b.disk.Records() {
		must(t, 0, err)
		_, payload, err := b.disk.Load(context.Background(), rec.ID)
		must(t, 0, err)
		must(t, 0, r.Apply(payload))
		held = append(held, rewrap.Held{ID: rec.ID, Lifetime: rec.Header.Lifetime, Payload: payload})
	}
	s := mesh.NewShell(mesh.ShellConfig{
		Self: b.key.Public().NodeID(), Store: b.disk, Judge: judge{r}, Generation: 1, Salt: w.secret.ReconcileSalt(), Log: slog.New(slog.DiscardHandler),
		Rand: rand.NewPCG(1, uint64(b.key.Seed()[0])), Clock: clock{},
		TimeOff: func(saved time.Time) (time.Duration, bool) { return time.Since(saved), true },
	})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	events := s.Events()
	wg.Go(func() {
		if err := s.Run(ctx); err != nil {
			t.Errorf("%s: %v", b.name, err)
		}
	})
	wg.Go(func() {
		defer events.Close()
		for {
			e, err := events.Next(ctx)
			if err != nil {
				return
			}
			if a, ok := e.(mesh.Arrived); ok {
				if got, err := s.Load(ctx, a.ID); err == nil {
					must(t, 0, r.Apply(got.Payload))
					s.Rejudge()
				}
			}
		}
	})
	b.run = &run{roster: r, shell: s, stop: func() { cancel(); wg.Wait() }}
	r.OnKnock(func(payload []byte) { must(t, 0, b.submit(payload)) })
	s.WatchQuiet([]identity.Tag{tag}, nil)
	k := rewrap.New(rewrap.Deps{Self: b.key.Public().NodeID(), Roster: r, Agent: s, Tag: func([]byte) identity.Tag { return tag }})
	if _, err := k.Round(ctx, held); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	b.desk = admin.NewCertifier(admin.CertifierDeps{
		Roster: r, Network: w.root.ID(), Now: time.Now, Elapsed: func() time.Duration { return time.Since(began) },
		Certain: func() bool { return true }, Publish: b.publish,
	})
	must(t, 0, b.publish(b.mine))
	b.mine = nil
}

func (b *board) publish(objects []roster.Object) error {
	for _, o := range objects {
		payload, err := b.roster.Seal(o)
		if err == nil {
			err = b.submit(payload)
		}
		if err != nil {
			return fmt.Errorf("publish kind %d: %w", o.Kind, err)
		}
	}
	return nil
}

func (b *board) submit(payload []byte) error {
	tag := identity.ControlTag(b.w.secret.TagKey())
	sum := sha256.Sum256(payload)
	x, err := bundle.New(rewrap.Header(tag, rewrap.Lifetime, bundle.PurgeKey(sum[:16])), payload, bundle.MaxBudget)
	if err != nil {
		return err
	}
	err = b.shell.Submit(context.Background(), x, mesh.SubmitOptions{})
	synctest.Wait() // the roster hears of it
	if errors.Is(err, mesh.ErrRefused) || errors.Is(err, mesh.ErrExists) {
		return nil
	}
	return err
}

// login is what a user's password opens: the device lasts 90 days more.
func (b *board) login() {
	chain := b.roster.UserChain(b.user.id, b.user.user.Public())
	if chain == nil {
		return // waits for the renewal
	}
	end := time.Now().Add(90 * day)
	c, err := identity.IssueDevice(b.w.root.ID(), b.user.user, b.user.device, identity.Certificate{
		Subject: b.user.id[:], Generation: 1, NotBefore: time.Now().Add(-admin.Backdate), NotAfter: end,
	})
	must(b.w.t, c, err)
	must(b.w.t, 0, b.publish([]roster.Object{roster.Certificate(append(identity.Chain{c}, chain...))}))
}

// admits is what a link asks for before anything is said.
func (b *board) admits(o *board) bool {
	_, err := b.roster.AdmitNode(o.key.Public().NodeID(), o.roster.Hello())
	return err == nil
}

// meet turns boards on and lets all that admit each other talk for an hour.
func (w *world) meet(boards ...*board) {
	w.t.Helper()
	for _, b := range boards {
		b.start()
	}
	linked := map[[2]int]bool{}
	for range 30 {
		if boards[0] == w.boards[0] {
			if _, err := boards[0].desk.Renew(boards[0].key, w.ahead); err != nil {
				w.t.Fatal(err)
			}
		}
		for i, a := range boards {
			for j, b := range boards[:i] {
				if linked[[2]int{i, j}] || !a.admits(b) || !b.admits(a) {
					continue
				}
				linked[[2]int{i, j}] = true
				la, lb := memcla.Pipe(a.key.Public().NodeID(), b.key.Public().NodeID(), uint64(i*100+j), memcla.Options{Class: cla.LAN})
				var wg sync.WaitGroup
				wg.Go(func() { a.shell.AddLink(context.Background(), la) })
				wg.Go(func() { b.shell.AddLink(context.Background(), lb) })
				w.cuts = append(w.cuts, func() { la.Close(); lb.Close(); wg.Wait() })
			}
		}
		time.Sleep(5 * time.Minute)
		synctest.Wait()
	}
	for _, b := range boards {
		b.login()
	}
	time.Sleep(time.Minute)
	synctest.Wait()
}

// part cuts all links and turns boards off.
func (w *world) part(boards ...*board) {
	for _, cut := range w.cuts {
		cut()
	}
	w.cuts = nil
	for _, b := range boards {
		b.stop()
		b.run = nil
	}
}

// check wants everybody known, by name, with a device that mail can be sealed
// for, at each of the boards.
func (w *world) check(when string, boards ...*board) {
	w.t.Helper()
	for _, b := range boards {
		for _, o := range boards {
			u, ok := b.roster.User(o.user.id)
			if !ok || u.Ended || u.Frozen || u.Name != o.name || len(b.roster.Devices(o.user.id)) != 1 {
				w.t.Fatalf("%s, at %s: %s is %+v, %v, with %d devices", when, b.name, o.name, u, ok, len(b.roster.Devices(o.user.id)))
			}
			if _, err := b.roster.AdmitNode(o.key.Public().NodeID(), o.roster.Hello()); o != b && err != nil {
				w.t.Fatalf("%s: %s does not admit %s: %v", when, b.name, o.name, err)
			}
		}
		if names := b.roster.ByName("gone"); len(names) != 0 {
			w.t.Fatalf("%s, at %s: a revoked user is back: %+v", when, b.name, names)
		}
	}
}

// TestSixYears: four boards, one of them away for two years, one that joins in
// the fifth year and meets only who is no admin, and one that was revoked in
// the first week. The admin password is typed on the first day, and for links.
func TestSixYears(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := found(t)
		defer w.end()
		f, bravo, charlie := w.boards[0], w.invite("bravo"), w.invite("charlie")
		gone := w.invite("gone")
		all := []*board{f, bravo, charlie, gone}
		w.meet(all...)
		o, err := f.roster.Revoke(w.admin.Key, time.Now(), gone.key.Public(), gone.user.user.Public())
		must(t, 0, f.publish([]roster.Object{must(t, o, err)}))
		time.Sleep(time.Minute)
		w.part(all...)
		began := time.Now()
		const step = 28 * day
		for month := 1; time.Since(began) < 6*365*day; month++ {
			time.Sleep(step)
			years := time.Since(began).Hours() / 24 / 365
			here := []*board{f, bravo, charlie}
			if years > 1.5 && years < 3.5 {
				here = here[:2] // charlie is away
			}
			if years > 4.5 && len(w.boards) == 4 {
				delta := w.invite("delta")
				w.meet(f) // tells the name
				w.part(f)
				w.meet(bravo, delta) // joins through one who is no admin
				w.part(bravo, delta)
			}
			here = append(here, w.boards[4:]...)
			w.meet(here...)
			w.check(fmt.Sprintf("month %d", month), here...)
			w.part(here...)
		}
		w.meet(f, gone)
		if _, err := f.roster.AdmitNode(gone.key.Public().NodeID(), gone.roster.Hello()); !errors.Is(err, roster.ErrRevoked) {
			t.Errorf("a revoked node after six years: %v", err)
		}
		w.part(f, gone)
		if len(w.boards) != 5 {
			t.Errorf("%d boards", len(w.boards))
		}
	})
}

// TestFounderAway: a board joins through another while the founder is off, and
// everything that it stands on has ended when the two meet for the first time.
func TestFounderAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := found(t)
		defer w.end()
		f, bravo := w.boards[0], w.invite("bravo")
		w.meet(f, bravo)
		w.part(f, bravo)
		delta := w.invite("delta")
		w.meet(f) // tells the name
		w.part(f)
		w.meet(bravo, delta)
		w.part(bravo, delta)
		time.Sleep(3 * 365 * day)
		w.meet(f, delta)
		w.check("three years later", f, delta)
		w.part(f, delta)
		w.meet(f, bravo, delta)
		w.check("all together", f, bravo, delta)
		w.part(f, bravo, delta)
	})
}
