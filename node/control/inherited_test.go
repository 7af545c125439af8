package control

import (
	"crypto/sha256"
	"log/slog"
	"path/filepath"
	"testing"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/home"
	"outrider/node/rewrap"
	"outrider/offline/federation/federationtest"
	"outrider/offline/roster"
	"outrider/store"
	"outrider/store/keep"
)

func must[T any](v T, err error) T { return federationtest.Must(v, err) }

func TestKeysReplacedBeforeTheUpgrade(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log, clock, from := slog.New(slog.DiscardHandler), &federationtest.Clock{}, federationtest.Start
	root, rootKey, err := identity.CreateRoot("eagle", identity.PresetStandard, from)
	check(err)
	secrets := []identity.NetworkSecret{must(identity.NewNetworkSecret(1))}
	empty := func() *roster.Roster { return roster.New(root, secrets, clock, log) }
	seal := func(chain ...identity.Certificate) []byte { return must(empty().Seal(roster.Certificate(chain))) }
	appoint := func(roles identity.Role) home.Signer {
		key := must(identity.NewPrivateKey())
		return home.Signer{Key: key, Cert: must(rootKey.IssueAdmin(root.ID(), identity.Certificate{
			Key: key.Public(), Roles: roles, Generation: identity.Appointed, NotBefore: from, NotAfter: from.AddDate(2, 0, 0),
		}))}
	}
	full, inviter := appoint(identity.RoleAdmin), appoint(identity.RoleIssue)
	alice, bob := identity.UserID{1}, identity.UserID{2}
	newKey := func(by home.Signer, user identity.UserID, generation uint32) []byte {
		return seal(must(identity.Issue(root.ID(), by.Key, identity.Certificate{
			Class: identity.ClassUser, Subject: user[:], Key: must(identity.NewPrivateKey()).Public(),
			Generation: generation, NotBefore: from, NotAfter: from.Add(roster.UserLease),
		})), by.Cert)
	}
	expect := func(when string, r *roster.Roster, user identity.UserID, generation uint32) {
		t.Helper()
		if u, _ := r.User(user); u.Generation != generation || u.Frozen || u.Ended {
			t.Errorf("%s: %+v, want generation %d", when, u, generation)
		}
	}
	node := func(file string) Deps {
		s := must(store.Open(t.TempDir(), store.Options{}))
		t.Cleanup(func() { check(s.Close()) })
		return Deps{Store: s, Copy: file, Log: log}
	}
	start := func(d *Deps) { d.Roster = empty(); must(Open(*d)) }
	put := func(d Deps, objects ...[]byte) {
		for _, o := range objects {
			b := must(bundle.New(rewrap.Header(tags(empty())[0], rewrap.Lifetime, bundle.PurgeKey{1}), o, bundle.MaxBudget))
			check(d.Store.Commit(t.Context(), store.PutBundle{Payload: o, Record: store.Record{
				ID: b.ID(), Hop: b.Hop, Header: b.Header.Raw(), PayloadHash: sha256.Sum256(o),
			}}))
		}
	}
	receive := func(d Deps, objects ...[]byte) {
		for _, o := range objects {
			check(d.Roster.Judge(o).Err)
			put(d, o)
			check(d.Roster.Apply(o))
		}
	}

	// Release 2 left these in the store and in the file.
	old := [][]byte{seal(full.Cert), seal(inviter.Cert), newKey(inviter, alice, 2), newKey(full, alice, 1)}
	upgraded := node(filepath.Join(t.TempDir(), "known"))
	put(upgraded, old...)
	check(keep.Write(upgraded.Copy, encodeKnown(old)))
	start(&upgraded)
	expect("after the upgrade", upgraded.Roster, alice, 2)
	if upgraded.Roster.Judge(newKey(inviter, alice, 3)).Code != roster.Superseded {
		t.Error("the inviter can replace the key again")
	}

	receive(upgraded, newKey(inviter, bob, 2), newKey(full, bob, 1))
	start(&upgraded)
	stopped := empty()
	check(RecallWithCopy(stopped, upgraded.Store, upgraded.Copy, log))
	for when, r := range map[string]*roster.Roster{"after a restart": upgraded.Roster, "while stopped": stopped} {
		expect(when, r, alice, 2)
		expect(when, r, bob, 1)
	}
	wiped := node(upgraded.Copy)
	start(&wiped)
	expect("after the loss of the store", wiped.Roster, alice, 2)

	joined := node(filepath.Join(t.TempDir(), "known"))
	start(&joined)
	receive(joined, old...)
	start(&joined)
	expect("on a node that joined later", joined.Roster, alice, 1)

	desk := admin.NewCertifier(admin.CertifierDeps{Network: root.ID(), Roster: upgraded.Roster, Now: clock.Now, Publish: func(objects []roster.Object) error {
		for _, o := range objects {
			payload := must(upgraded.Roster.Seal(o))
			receive(upgraded, payload)
			receive(joined, payload)
		}
		return nil
	}})
	for i, turn := range []struct {
		by    home.Signer
		users int
	}{{inviter, 0}, {full, 1}, {full, 0}} {
		clock.Pass(admin.Backdate)
		if done := must(desk.Serve(turn.by)); done.Users != turn.users {
			t.Errorf("turn %d certified %d users, want %d", i, done.Users, turn.users)
		}
	}
	expect("once a full admin has confirmed it", joined.Roster, alice, 2)
}
