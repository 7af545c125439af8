// Package federationtest makes networks for tests: real keys, certificates and rosters, and no
// node. Start with [New] and [Agree].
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

// Start is when the networks are created.
var Start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// A Clock is a trusted clock that advances only through Pass.
type Clock struct{ ahead atomic.Int64 }

func (c *Clock) Now() time.Time       { return Start.Add(time.Duration(c.ahead.Load())) }
func (c *Clock) Trusted() bool        { return true }
func (c *Clock) Pass(d time.Duration) { c.ahead.Add(int64(d)) }

// A Network is a test network as its federation gateway sees it. The gateway is the node that
// connects the network to another network.
type Network struct {
	T       testing.TB
	Root    *identity.RootRecord
	Admin   Admin
	Border  identity.PrivateKey // the gateway's node key
	Clock   *Clock
	Roster  *roster.Roster
	Book    *federation.Book // the network's federation agreements
	Objects [][]byte         // the accepted control objects, encrypted

	rootKey identity.RootKey
}

// An Admin is a key with its certificate.
type Admin struct {
	Key  identity.PrivateKey
	Cert identity.Certificate
}

// Must returns v, and panics if err is not nil.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// New creates a network with one full admin.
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

// lasting returns the certificate with generation 1 and a validity of two months from Start.
func lasting(c identity.Certificate) identity.Certificate {
	c.Generation = 1
	c.NotBefore = Start
	c.NotAfter = Start.AddDate(0, 2, 0)
	return c
}

// NewAdmin certifies a new admin with the given roles.
func (n *Network) NewAdmin(roles identity.Role) Admin {
	key := Must(identity.NewPrivateKey())
	a := Admin{key, Must(n.rootKey.IssueAdmin(n.Root.ID(), lasting(identity.Certificate{Key: key.Public(), Roles: roles})))}
	n.Accept(roster.Certificate(identity.Chain{a.Cert}))
	return a
}

// Remove uses the root key to remove an admin. Nothing that the admin signed stays in force.
func (n *Network) Remove(a Admin) {
	n.Accept(Must(n.Roster.Remove(n.rootKey, roster.Estate{Admin: a.Cert}, n.Clock.Now()))...)
}

// Give has the roster validate a control object, and returns the verdict. An accepted object is
// also applied.
func (n *Network) Give(o roster.Object) roster.Verdict {
	payload := Must(n.Roster.Seal(o))
	v := n.Roster.Judge(payload)
	if v.Code == roster.Accept {
		n.Objects = append(n.Objects, Must(payload, n.Roster.Apply(payload)))
	}
	return v
}

// Accept is like Give, but fails the test unless every object is accepted.
func (n *Network) Accept(objects ...roster.Object) {
	n.T.Helper()
	for _, o := range objects {
		if v := n.Give(o); v.Code != roster.Accept {
			n.T.Fatalf("an object of kind %d is not accepted: %v", o.Kind, v.Err)
		}
	}
}

// Enrol adds a user with the given id, one device and a prekey.
func (n *Network) Enrol(name string, id identity.UserID) {
	n.T.Helper()
	network := n.Root.ID()
	user := Must(identity.NewPrivateKey())
	device := Must(identity.NewPrivateKey())
	chain := identity.Chain{Must(identity.Issue(network, n.Admin.Key, lasting(identity.Certificate{Class: identity.ClassUser, Subject: id[:], Key: user.Public()}))), n.Admin.Cert}
	ofDevice := append(identity.Chain{Must(identity.IssueDevice(network, user, device, lasting(identity.Certificate{Subject: id[:]})))}, chain...)
	prekey := Must(identity.PrekeyBundle{Number: 1, NotBefore: Start, NotAfter: Start.AddDate(0, 0, 7), KEM: 0x647a, Public: make([]byte, 1216)}.Sign(network, device))
	n.Accept(roster.Certificate(chain), roster.Certificate(ofDevice), Must(roster.Profile(network, id, name, 1, device)),
		roster.Prekey(prekey, Must(identity.SignKinds(network, device, prekey, content.Understood))))
}

// Half returns this network's signed half of a federation agreement. The half covers the group
// named "default" and is valid for one day. If offerSum is zero, the half is an offer.
// Otherwise it is the answer to the other network's offer, whose hash is offerSum.
func (n *Network) Half(offerSum federation.Sum) federation.Half {
	return Must(federation.Half{
		Root: n.Root, Groups: []string{"default"}, Border: n.Border.Public().NodeID(), Until: n.Clock.Now().AddDate(0, 0, 1), Answers: offerSum,
	}.Sign(n.Admin.Key, n.Admin.Cert))
}

// Standing returns an admin's statement that puts an agreement in force.
func (n *Network) Standing(a federation.Agreement, by Admin) federation.Word {
	_, theirs, _ := a.Sides(n.Root.ID())
	return Must(federation.Standing(n.Root.ID(), a, theirs.Root.Name(), n.Clock.Now(), by.Key, by.Cert))
}

// Agree makes an agreement between two networks, and puts it in force in both.
func Agree(offerer, answerer *Network) (a federation.Agreement) {
	a.Offer = offerer.Half(federation.Sum{})
	a.Answer = answerer.Half(a.Offer.Sum())
	offerer.Accept(offerer.Standing(a, offerer.Admin).Object())
	answerer.Accept(answerer.Standing(a, answerer.Admin).Object())
	return a
}

// Words returns the signed statements that the network's gateway would send to the other
// network, if all of this network's users took part in the agreement.
func (n *Network) Words(a federation.Agreement) []federation.Word {
	words := []federation.Word{Must(federation.Roll(n.Root.ID(), a.Sum(), n.Clock.Now(), n.Roster.Everybody(), n.Border))}
	for _, payload := range n.Objects {
		if x := Must(n.Roster.Export(payload)); x.Plain != nil {
			words = append(words, federation.Person(n.Root.ID(), x.Admins[0]), federation.Person(n.Root.ID(), x.Plain))
		}
	}
	return words
}

// Hear applies another network's statements, and fails the test unless all are accepted.
func (n *Network) Hear(words []federation.Word) {
	n.T.Helper()
	for _, w := range words {
		n.Accept(w.Object())
	}
}
