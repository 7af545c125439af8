// Package federationtest makes networks for tests: real keys, certificates and rosters, and no node.
package federationtest

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/offline/federation"
	"outrider/offline/roster"
)

// Start is when the networks are founded.
var Start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// A Clock is trusted, and stands still until it is moved.
type Clock struct{ ahead atomic.Int64 }

func (c *Clock) Now() time.Time       { return Start.Add(time.Duration(c.ahead.Load())) }
func (c *Clock) Trusted() bool        { return true }
func (c *Clock) Pass(d time.Duration) { c.ahead.Add(int64(d)) }

// A Network is one as its border knows it.
type Network struct {
	T       testing.TB
	Root    *identity.RootRecord
	Admin   Admin
	Border  identity.PrivateKey
	Clock   *Clock
	Roster  *roster.Roster
	Book    *federation.Book
	Objects [][]byte // all that was accepted, sealed

	rootKey identity.RootKey
}

// An Admin is a key with its certificate.
type Admin struct {
	Key  identity.PrivateKey
	Cert identity.Certificate
}

// Must ends the test at an error.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// New founds a network.
func New(t testing.TB, name string) *Network {
	root, key, err := identity.CreateRoot(name, identity.PresetStandard, Start)
	if err != nil {
		t.Fatal(err)
	}
	n := &Network{T: t, Root: root, rootKey: key, Border: Must(identity.NewPrivateKey()), Clock: &Clock{}}
	n.Roster = roster.New(root, []identity.NetworkSecret{Must(identity.NewNetworkSecret(1))}, n.Clock, slog.New(slog.DiscardHandler))
	n.Book = federation.NewBook(n.Roster, n.Clock, slog.New(slog.DiscardHandler))
	n.Admin = n.NewAdmin(identity.RoleAdmin)
	return n
}

func lasting(c identity.Certificate) identity.Certificate {
	c.Generation, c.NotBefore, c.NotAfter = 1, Start, Start.AddDate(0, 2, 0)
	return c
}

// NewAdmin appoints one.
func (n *Network) NewAdmin(roles identity.Role) Admin {
	key := Must(identity.NewPrivateKey())
	a := Admin{key, Must(n.rootKey.IssueAdmin(n.Root.ID(), lasting(identity.Certificate{Key: key.Public(), Roles: roles})))}
	n.Accept(roster.Certificate(identity.Chain{a.Cert}))
	return a
}

// Remove removes an admin by the root key, and keeps nothing that they signed.
func (n *Network) Remove(a Admin) {
	n.Accept(Must(n.Roster.Remove(n.rootKey, roster.Estate{Admin: a.Cert}, n.Clock.Now()))...)
}

// Give has an object judged, and applied if it is accepted.
func (n *Network) Give(o roster.Object) roster.Verdict {
	payload := Must(n.Roster.Seal(o))
	v := n.Roster.Judge(payload)
	if v.Code == roster.Accept {
		n.Objects = append(n.Objects, Must(payload, n.Roster.Apply(payload)))
	}
	return v
}

// Accept is Give for what must be accepted.
func (n *Network) Accept(objects ...roster.Object) {
	n.T.Helper()
	for _, o := range objects {
		if v := n.Give(o); v.Code != roster.Accept {
			n.T.Fatalf("an object of kind %d is not accepted: %v", o.Kind, v.Err)
		}
	}
}

// Enrol adds somebody with a device and a prekey, under an id of the admin's choice.
func (n *Network) Enrol(name string, id identity.UserID) {
	n.T.Helper()
	network, user, device := n.Root.ID(), Must(identity.NewPrivateKey()), Must(identity.NewPrivateKey())
	chain := identity.Chain{Must(identity.Issue(network, n.Admin.Key, lasting(identity.Certificate{Class: identity.ClassUser, Subject: id[:], Key: user.Public()}))), n.Admin.Cert}
	ofDevice := append(identity.Chain{Must(identity.IssueDevice(network, user, device, lasting(identity.Certificate{Subject: id[:]})))}, chain...)
	prekey := Must(identity.PrekeyBundle{Number: 1, NotBefore: Start, NotAfter: Start.AddDate(0, 0, 7), KEM: 0x647a, Public: make([]byte, 1216)}.Sign(network, device))
	n.Accept(roster.Certificate(chain), roster.Certificate(ofDevice), Must(roster.Profile(network, id, name, 1, device)),
		roster.Prekey(prekey, Must(identity.SignKinds(network, device, prekey, content.Understood))))
}

// Half is an offer for the group default and a day, or with a sum the answer to one.
func (n *Network) Half(answers federation.Sum) federation.Half {
	return Must(federation.Half{
		Root: n.Root, Groups: []string{"default"}, Border: n.Border.Public().NodeID(), Until: n.Clock.Now().AddDate(0, 0, 1), Answers: answers,
	}.Sign(n.Admin.Key, n.Admin.Cert))
}

// Standing is the word of an admin that puts an agreement in force.
func (n *Network) Standing(a federation.Agreement, by Admin) federation.Word {
	_, theirs, _ := a.Sides(n.Root.ID())
	return Must(federation.Standing(n.Root.ID(), a, theirs.Root.Name(), n.Clock.Now(), by.Key, by.Cert))
}

// Agree puts an agreement in force in both networks.
func Agree(offers, answers *Network) (a federation.Agreement) {
	a.Offer = offers.Half(federation.Sum{})
	a.Answer = answers.Half(a.Offer.Sum())
	offers.Accept(offers.Standing(a, offers.Admin).Object())
	answers.Accept(answers.Standing(a, answers.Admin).Object())
	return a
}

// Words are the network's people as its border would tell them, all of them chosen.
func (n *Network) Words(a federation.Agreement) []federation.Word {
	words := []federation.Word{Must(federation.Roll(n.Root.ID(), a.Sum(), n.Clock.Now(), n.Roster.Everybody(), n.Border))}
	for _, payload := range n.Objects {
		if x := Must(n.Roster.Export(payload)); x.Plain != nil {
			words = append(words, federation.Person(n.Root.ID(), x.Admins[0]), federation.Person(n.Root.ID(), x.Plain))
		}
	}
	return words
}

// Hear accepts words.
func (n *Network) Hear(words []federation.Word) {
	n.T.Helper()
	for _, w := range words {
		n.Accept(w.Object())
	}
}
