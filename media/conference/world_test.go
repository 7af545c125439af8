package conference

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/media/cascade/cascadetest"
	"outrider/mesh/identity"
)

var ops = identity.Conversation{Kind: "room", ID: identity.UserID{9}}

// A world is nodes on a real bus in virtual time, with people who sign, a room and policies.
type world struct {
	t   *testing.T
	net *cascadetest.Network

	mu       sync.Mutex
	people   map[identity.UserID]*person
	room     map[identity.UserID]bool
	policies map[identity.UserID]Policy
	records  []kept
}

type kept struct {
	Record
	by string
	in identity.Conversation
}

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		test(&world{t: t, net: cascadetest.New(t), people: map[identity.UserID]*person{}, room: map[identity.UserID]bool{}, policies: map[identity.UserID]Policy{}})
	})
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// wrote checks the records since the last look: "who status".
func (w *world) wrote(want ...string) {
	w.t.Helper()
	var got []string
	w.change(func() {
		for _, r := range w.records {
			got = append(got, r.by+" "+[]string{"starting", "completed", "missed", "cancelled"}[r.Status])
		}
		w.records = nil
	})
	if !slices.Equal(got, want) {
		w.t.Errorf("records %q, want %q", got, want)
	}
}

type node struct {
	*Manager
	bus *cascade.Bus

	mu     sync.Mutex
	rights map[identity.UserID]Rights
	span   []identity.NodeID
}

// chain makes nodes of which each is linked to the next.
func (w *world) chain(n int, shape cascadetest.Shape) (nodes []*node) {
	for i := range n {
		nd := &node{bus: w.net.Node(fmt.Sprint(i)), rights: map[identity.UserID]Rights{}}
		nd.Manager = New(Config{Bus: nd.bus, Forwarder: forwarder{nd}, Seated: func(identity.UserID, media.CallID, bool) {}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
			Policy: func(u identity.UserID) (p Policy) {
				w.change(func() { p = w.policies[u] })
				return p
			}})
		go nd.Run(w.t.Context())
		if i > 0 {
			w.net.Link(nodes[i-1].bus, nd.bus, shape)
		}
		nodes = append(nodes, nd)
	}
	w.pass(5 * time.Second)
	return nodes
}

func (n *node) allows(p *person) Rights {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rights[p.id]
}

type forwarder struct{ n *node }

func (f forwarder) Enter(context.Context, media.CallID, identity.UserID, media.Offer, Rights) (media.Answer, error) {
	return media.Answer{SDP: "v=0"}, nil
}

func (f forwarder) Restrict(_ media.CallID, u identity.UserID, r Rights) {
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	f.n.rights[u] = r
}

func (f forwarder) Span(_ media.CallID, nodes []identity.NodeID) {
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	f.n.span = nodes
}

func (forwarder) Leave(media.CallID, identity.UserID)      {}
func (forwarder) End(media.CallID)                         {}
func (forwarder) Hide(media.CallID, identity.UserID, bool) {}
func (forwarder) Thin(media.CallID, identity.UserID) bool  { return false }

// A person has one device, whose id is theirs.
type person struct {
	w    *world
	name string
	id   identity.UserID
	key  ed25519.PrivateKey
}

func (w *world) person(name string) *person {
	sum := sha256.Sum256([]byte(name))
	p := &person{w, name, identity.UserID(sum[:]), ed25519.NewKeyFromSeed(sum[:])}
	w.change(func() { w.people[p.id] = p })
	return p
}

func (w *world) member(name string, moderates bool) *person {
	p := w.person(name)
	w.change(func() { w.room[p.id] = moderates })
	return p
}

func (p *person) ID() identity.UserID { return p.id }

func (p *person) Vouch(statement []byte) ([]byte, error) {
	return slices.Concat(p.id[:], ed25519.Sign(p.key, statement)), nil
}

func (p *person) maker(proof []byte) (by *person) {
	if len(proof) == ProofSize {
		p.w.change(func() { by = p.w.people[identity.UserID(proof)] })
	}
	return by
}

func (p *person) Owner(proof []byte) (id identity.UserID, ok bool) {
	if by := p.maker(proof); by != nil {
		return by.id, true
	}
	return id, false
}

func (p *person) Voucher(statement, proof []byte) (id identity.UserID, ok bool) {
	if by := p.maker(proof); by != nil {
		return by.id, ed25519.Verify(by.key.Public().(ed25519.PublicKey), statement, proof[len(id):])
	}
	return id, false
}

func (p *person) Room(identity.Conversation) (room map[identity.UserID]bool, _ error) {
	p.w.change(func() { room = maps.Clone(p.w.room) })
	return room, nil
}

func (p *person) Keep(_ context.Context, in identity.Conversation, r Record) ([16]byte, error) {
	p.w.change(func() { p.w.records = append(p.w.records, kept{r, p.name, in}) })
	return [16]byte{}, nil
}

// last is the newest record.
func (w *world) last() (r Record) {
	w.change(func() { r = w.records[len(w.records)-1].Record })
	return r
}

func (p *person) start(n *node, in identity.Conversation, broadcast bool) Record {
	p.w.t.Helper()
	_, err := n.Start(p.w.t.Context(), p, in, broadcast, false)
	p.w.must(err)
	return p.w.last()
}

// A window asks for news as a page does.
type window struct {
	Seat
	w    *world
	node *node
	shut context.CancelFunc

	mu     sync.Mutex
	people map[Number]Person
	boxes  []Box
	news   News
}

func newKey() []byte {
	key := make([]byte, media.KeySize)
	rand.Read(key)
	return key
}

func (p *person) join(n *node, r Record) *window {
	p.w.t.Helper()
	j, err := n.Join(p, r, newKey(), 0)
	p.w.must(err)
	ctx, cancel := context.WithCancel(p.w.t.Context())
	win := &window{Seat: Seat{r.Call, p.id, j.Seat}, w: p.w, node: n, shut: cancel, people: map[Number]Person{}}
	go func() {
		for news := (News{}); news.Over == ""; {
			if news, err = n.News(ctx, win.Seat, news.N); err != nil {
				return
			}
			win.take(news)
		}
	}()
	return win
}

func (win *window) take(n News) {
	win.mu.Lock()
	defer win.mu.Unlock()
	if n.Whole {
		clear(win.people)
	}
	for _, seat := range n.Gone {
		delete(win.people, seat)
	}
	for _, p := range n.People {
		win.people[p.Seat] = p
	}
	win.boxes, win.news = append(win.boxes, n.Boxes...), n
}

// state is the names that a window shows, each with what is so about them, or why it is over.
func (win *window) state() string {
	win.mu.Lock()
	defer win.mu.Unlock()
	if win.news.Over != "" {
		return win.news.Over
	}
	var names []string
	for _, p := range win.people {
		name := ""
		win.w.change(func() { name = win.w.people[p.User].name })
		for _, m := range []struct {
			is   bool
			mark string
		}{{p.Flags&Hand != 0, "+hand"}, {p.Flags&Camera != 0, "+camera"}, {p.Hushed, "+hushed"}, {p.Away, "+away"}} {
			if m.is {
				name += m.mark
			}
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// show waits for windows to be in a state.
func (w *world) show(within time.Duration, want string, windows ...*window) {
	w.t.Helper()
	end := time.Now().Add(within)
	for i, win := range windows {
		for synctest.Wait(); win.state() != want; w.pass(50 * time.Millisecond) {
			if time.Now().After(end) {
				w.t.Fatalf("window %d shows %q after %v, want %q", i, win.state(), within, want)
			}
		}
	}
}
