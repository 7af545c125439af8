package bench

import (
	"fmt"
	"testing"
	"time"

	"outrider/field-tests/find"
	"outrider/field-tests/scenario"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/offline/roster"
)

// foundedNode returns a stopped admin's node with the user alice.
func foundedNode(b *testing.B) (*scenario.Rig, *scenario.Box) {
	rig := scenario.NewRigIn(b, Dir(b)).Patient(10 * time.Minute)
	box := rig.Blank("a", Binary(b), "127.0.0.1")
	rig.Prepare(box, "")
	rig.Found(box, "bench", "alice")
	return rig, box
}

// BenchmarkLongHistory logs in a user who has 100,000 messages. It reports the node's CPU time until
// the login is answered, until the newest messages are shown, and until a search has found the oldest.
// The login of a user without messages, which is mostly the password hash, is subtracted.
func BenchmarkLongHistory(b *testing.B) {
	const messages = 100_000
	rig, box := foundedNode(b)
	ctx := b.Context()
	rig.Must(box.HostUser(ctx, "bob"))
	alice, bob := rig.Start(box, "alice"), rig.Login(box, "bob")
	rig.Must(box.Stop())
	rig.Must(find.Seed(ctx, box, alice, bob, messages, 10))
	for b.Loop() {
		rig.Must(box.Up(ctx))
		<-time.After(10 * time.Second) // the work of the start is not counted
		started := nodeCPUSeconds(b, box)
		rig.Login(box, "bob")
		before := nodeCPUSeconds(b, box)
		hash := before - started
		report := func(unit string) { b.ReportMetric(nodeCPUSeconds(b, box)-before-hash, unit) }

		rig.Login(box, "alice")
		report("login-cpu-s")

		var list wire.Conversations
		var page wire.Window
		rig.Must(box.API.Do(ctx, "GET", "/v1/conversations", nil, &list))
		rig.Must(box.API.Do(ctx, "GET", "/v1/conversations/"+list.Conversations[0].ID+"/messages", nil, &page))
		report("chat-cpu-s")
		if got, want := page.Messages[len(page.Messages)-1].Words(), find.Text(messages-1); got != want {
			b.Errorf("newest message = %q, want %q", got, want)
		}

		var found wire.Found
		rig.Must(box.API.Do(ctx, "GET", "/v1/search?q=%230", nil, &found))
		report("index-cpu-s")
		if got := len(found.Messages); got != 1 {
			b.Errorf("hits for the oldest message = %d, want 1", got)
		}
		rig.Must(box.Stop())
	}
}

// BenchmarkAddPerson reports the CPU time that a running admin's node spends on `outrider user add`,
// including its two password hashes and all that follows from the changed roster.
func BenchmarkAddPerson(b *testing.B) {
	const added = 20
	for _, known := range []int{200, 2000} {
		b.Run(fmt.Sprintf("known=%d", known), func(b *testing.B) {
			rig, box := foundedNode(b)
			for first := 0; first < known; first += known / 4 { // the queue of unpublished objects is limited
				seedPeople(b, rig, box, first, first+known/4)
				rig.Start(box, "alice")
				rig.Await("the roster", func() (bool, error) {
					var list wire.Users
					err := box.API.Do(b.Context(), "GET", "/v1/users", nil, &list)
					return len(list.Users) > first+known/4, err
				})
				rig.Must(box.Stop())
			}
			rig.Start(box, "alice")
			<-time.After(10 * time.Second) // the work of the start is not counted
			for round := 0; b.Loop(); round++ {
				before := nodeCPUSeconds(b, box)
				for i := range added {
					_, err := box.Invite(rig.Step(), fmt.Sprintf("new %d.%d", round, i), box.GossipAddr())
					rig.Must(err)
				}
				b.ReportMetric(1000*(nodeCPUSeconds(b, box)-before)/added, "cpu-ms")
			}
		})
	}
}

// seedPeople certifies named users with a device each, for a stopped admin's node to publish.
func seedPeople(b *testing.B, rig *scenario.Rig, box *scenario.Box, first, end int) {
	dir, err := home.Open(box.Dir)
	rig.Must(err)
	defer dir.Close()
	signer, err := admin.Of(dir).Open(b.Context(), []byte(scenario.AdminPassword))
	rig.Must(err)
	newKey := func() identity.PrivateKey {
		key, err := identity.NewPrivateKey()
		rig.Must(err)
		return key
	}
	network, now := dir.Network().ID, time.Now()
	var objects []roster.Object
	for i := first; i < end; i++ {
		id, userKey := identity.UserID{1, byte(i), byte(i >> 8)}, newKey()
		cert := identity.Certificate{Subject: id[:], Generation: 1, NotBefore: now, NotAfter: now.Add(roster.UserLease)}
		device, err := identity.IssueDevice(network, userKey, newKey(), cert)
		rig.Must(err)
		cert.Class, cert.Key = identity.ClassUser, userKey.Public()
		user, err := identity.Issue(network, signer.Key, cert)
		rig.Must(err)
		name, err := roster.Profile(network, id, fmt.Sprint("Person ", i), 1, signer.Key)
		rig.Must(err)
		chain := identity.Chain{device, user, signer.Cert}
		objects = append(objects, roster.Certificate(chain[1:]), roster.Certificate(chain), name)
	}
	rig.Must(dir.Publish(objects...))
}
