package audit

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/node/internal/base/space"
	"outrider/node/warden"
)

const life = 30 * 24 * time.Hour

// A network hands every message to the nodes that are on.
type network struct {
	testing.TB
	now    time.Time
	secret identity.NetworkSecret
	admins admins
	air    [][]byte
}

func newNetwork(t testing.TB) *network {
	return &network{TB: t, now: time.Unix(2e9, 0), admins: admins{}}
}

func (n *network) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *network) admin() *replica {
	h, err := home.Init(n.TempDir())
	n.must(err)
	n.Cleanup(func() { h.Close() })
	n.must(errors.Join(os.Mkdir(h.Place("admin"), 0o700), h.Keep("admin/keys", []byte("keys"))))
	n.admins[h.ID()] = true
	return n.start(h)
}

func (n *network) start(h *home.Home) *replica {
	s, err := openStore(h, space.On(h.Place(), 0))
	n.must(err)
	return &replica{store: s}
}

func (n *network) act(r *replica, times int) {
	for i := range times {
		n.must(warden.Of(r.home).Note(warden.Entry{Via: "command", Act: "network/users", About: []string{fmt.Sprint("Nadia Okafor ", i)}}))
	}
}

// pass lets hours go by, and returns the bytes sent.
func (n *network) pass(hours int, on ...*replica) int {
	n.air = nil
	for _, r := range on {
		r.meet(n.admins)
	}
	for range hours {
		n.now = n.now.Add(time.Hour)
		for _, r := range on {
			entries, _, err := r.unshared()
			n.must(err)
			made, err := r.extend(entries, nil)
			n.must(err)
			n.send(r, r.tick(n.now, life, made), on)
		}
	}
	return len(bytes.Join(n.air, nil))
}

func (n *network) send(by *replica, all []message, on []*replica) {
	for _, m := range all {
		payload, err := seal(by.home.Key(), n.secret, n.admins.others(by.home.ID()), m)
		n.must(err)
		n.air = append(n.air, payload)
		for _, r := range on {
			if from, m, err := open(r.home.Key(), n.secret, payload); err == nil {
				answers, _, err := r.receive(n.now, n.admins, from, m)
				n.must(err)
				n.send(r, answers, on)
			}
		}
	}
}

func (n *network) want(entries int, all ...*replica) {
	n.Helper()
	for i, r := range all {
		if len(r.entries) != entries {
			n.Fatalf("node %d has %d entries, want %d", i, len(r.entries), entries)
		}
	}
}

func TestTheLogSurvivesAbsenceLossAndDamage(t *testing.T) {
	n := newNetwork(t)
	a, b := n.admin(), n.admin()
	n.act(a, 40)
	n.pass(1, a, b)
	n.act(a, 2)
	n.pass(1, a) // b misses it for good
	n.want(40, b)
	n.pass(16*24, a, b)
	n.want(42, a, b)

	n.admins[a.home.ID()] = false
	c := n.admin()
	n.act(b, 1)
	n.pass(2, b, c)
	n.want(43, b, c)

	raw, err := os.ReadFile(b.home.Place(fileName))
	n.must(err)
	raw[20] ^= 1
	n.must(os.WriteFile(b.home.Place(fileName), raw[:len(raw)-9], 0o600))
	b = n.start(b.home)
	n.act(b, 1)
	n.pass(16*24, b, c)
	n.want(44, b, c, n.start(b.home))
}

func TestBytesOnAir(t *testing.T) {
	n := newNetwork(t)
	a, b := n.admin(), n.admin()
	n.act(a, 100)
	n.act(b, 1)
	hundred := n.pass(2, a, b)
	n.act(a, 1)
	one := n.pass(2, a, b)
	idle := n.pass(30*24, a, b)
	restart := n.pass(2, n.start(a.home), b)
	if t.Log(one, hundred, idle, restart); one > 550 || hundred > 4000 || idle > 1100 || restart > 300 {
		t.Error("too many bytes for one action, a hundred, an idle month or a restart")
	}
	id := a.home.ID()
	for i, want := range []bool{true, false} {
		if out, _, _ := a.receive(n.now, n.admins, b.home.ID(), message{Ask: id[:]}); len(out) > 0 != want {
			t.Errorf("request %d has %d answers", i, len(out))
		}
	}
}

func TestOnlyAdminsReadAndWriteTheAuditLog(t *testing.T) {
	n := newNetwork(t)
	a, b, removed, member := n.admin(), n.admin(), n.admin(), n.admin()
	n.admins[removed.home.ID()] = false
	delete(n.admins, member.home.ID())
	n.act(a, 1)
	n.pass(1, a, b)
	for _, r := range []*replica{removed, member} {
		if _, _, err := open(r.home.Key(), n.secret, n.air[0]); err == nil {
			t.Error("a node that has the network secret and is no admin's reads the log")
		}
		made, err := r.extend([]entry{{End: 1}}, nil)
		n.must(err)
		if _, _, err := b.receive(n.now, n.admins, r.home.ID(), message{Segments: made}); !errors.Is(err, errStranger) {
			t.Errorf("its entry: %v", err)
		}
	}
	made, err := member.extend([]entry{{End: 2}}, nil)
	n.must(err)
	own, claimed := member.home.ID(), removed.home.ID()
	for _, segment := range [][]byte{made[0], bytes.Replace(made[0], own[:], claimed[:], 1)} {
		if _, _, err := b.receive(n.now, n.admins, a.home.ID(), message{Segments: [][]byte{segment}}); err == nil {
			t.Error("an admin passes on a segment that no admin has signed")
		}
	}
	n.want(1, b)
}

func FuzzFormats(f *testing.F) {
	n := newNetwork(f)
	a, b := n.admin(), n.admin()
	n.act(a, 1)
	n.pass(1, a)
	f.Add(n.air[0])
	f.Add(content{Entries: []entry{{End: 1}}}.pack())
	f.Fuzz(func(t *testing.T, raw []byte) {
		_, _ = unpack(raw)
		if from, _, err := open(b.home.Key(), n.secret, raw); err == nil && from != a.home.ID() {
			t.Fatal("a message of another sender")
		}
	})
}
