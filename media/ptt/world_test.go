package ptt

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/media/cascade/cascadetest"
	"outrider/mesh/identity"
)

var (
	lan   = cascadetest.Shape{Delay: time.Millisecond / 2}
	radio = cascadetest.Shape{Rate: 32_000, Delay: 150 * time.Millisecond, Loss: 0.05}

	convoy = identity.Conversation{Kind: "room", ID: [16]byte{1}}
)

// A world is nodes on the real bus in memory. It lives in virtual time.
type world struct {
	testing.TB
	*cascadetest.Network
	members []Member

	mu      sync.Mutex
	devices map[identity.UserID]identity.PrivateKey // those that are valid
}

func userOf(name string) (id identity.UserID) {
	copy(id[:], name)
	return id
}

func newWorld(tb testing.TB, members ...string) *world {
	w := &world{TB: tb, Network: cascadetest.New(tb), devices: map[identity.UserID]identity.PrivateKey{}}
	for _, name := range members {
		w.members = append(w.members, Member{User: userOf(name), Name: name, Speaks: true})
	}
	return w
}

func (w *world) key() identity.PrivateKey {
	key, err := identity.NewPrivateKey()
	if err != nil {
		w.Fatal(err)
	}
	return key
}

// row makes nodes, each linked with the next.
func (w *world) row(n int, s cascadetest.Shape) (all []*Station) {
	for i := range n {
		key := w.key()
		all = append(all, &Station{Bus: w.NodeWithID(key.Public().NodeID()), Key: key})
		if i > 0 {
			w.Link(all[i-1].Bus, all[i].Bus, s)
		}
	}
	return all
}

type notary struct {
	*world
	user identity.UserID
	own  identity.PrivateKey
}

func (n notary) Vouch(statement []byte) ([]byte, error) {
	signature := n.own.Sign(identity.DomainLive, statement)
	return slices.Concat(n.user[:], signature[:]), nil
}

func (n notary) device(proof []byte) (identity.UserID, identity.PrivateKey, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	key, valid := n.devices[identity.UserID(proof)]
	return identity.UserID(proof), key, valid
}

func (n notary) Voucher(statement, proof []byte) (identity.UserID, bool) {
	user, key, valid := n.device(proof)
	return user, valid && key.Public().Verify(identity.DomainLive, statement, proof[len(user):])
}

func (n notary) Owner(proof []byte) (identity.UserID, bool) {
	user, _, valid := n.device(proof)
	return user, valid
}

func (w *world) entry(name string) Entry {
	n := notary{w, userOf(name), w.key()}
	w.mu.Lock()
	defer w.mu.Unlock()
	if key, known := w.devices[n.user]; known {
		n.own = key
	}
	w.devices[n.user] = n.own
	key := make([]byte, KeyBytes)
	rand.Read(key)
	return Entry{In: convoy, User: n.user, Key: key, Members: w.members, Notary: n}
}

// A page does what a browser does, without sound and seals.
type page struct {
	*Page
	w *world

	mu   sync.Mutex
	told []told
}

type told struct {
	*Event
	at time.Time
}

func (w *world) listen(s *Station, name string) *page { return w.enter(s, w.entry(name)) }

func (w *world) enter(s *Station, e Entry) *page {
	w.Helper()
	joined, err := s.Join(e)
	if err != nil {
		w.Fatal(err)
	}
	p := &page{Page: joined, w: w}
	w.Cleanup(func() { p.Leave(ErrAgain) })
	go func() {
		for e := range p.Events() {
			p.mu.Lock()
			p.told = append(p.told, told{e, time.Now()})
			p.mu.Unlock()
			if e.Type == "end" {
				p.Heard(e.Spurt)
			}
		}
	}()
	return p
}

func (p *page) all(kind string, spurt ID) []told {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.told), func(t told) bool { return t.Type != kind || t.Spurt != spurt })
}

func (p *page) await(kind string, spurt ID) told {
	p.w.Helper()
	wait.Until(p.w, kind, func() bool { return len(p.all(kind, spurt)) > 0 })
	return p.all(kind, spurt)[0]
}

func (p *page) listeners() int {
	if all := p.all("people", ID{}); len(all) > 0 {
		return len(all[len(all)-1].Listeners)
	}
	return 0
}

// meet waits until the pages know of each other, and of no other.
func (w *world) meet(all ...*page) {
	w.Helper()
	wait.Until(w, "the list of listeners", func() bool { return !slices.ContainsFunc(all, func(p *page) bool { return p.listeners() != len(all) }) })
}

const sealing = 20 // bytes that a page adds to a packet in a long spurt

// speak presses for so long, and returns the packets that went while it had the floor.
func (p *page) speak(id ID, precedence uint8, d time.Duration) (sent [][]byte) {
	p.Press(id, precedence)
	for frames, waiting := 0, 0; time.Duration(frames)*Frame < d; frames++ {
		time.Sleep(Frame)
		granted := p.all("granted", id)
		if len(granted) == 0 || len(p.all("lost", id)) > 0 {
			return sent
		}
		if waiting++; waiting >= granted[len(granted)-1].Bundle {
			packet := binary.BigEndian.AppendUint16(id[:], uint16(frames))
			sent = append(sent, append(packet, make([]byte, waiting*FrameBytes+sealing-len(packet))...))
			p.Speak(sent[len(sent)-1])
			waiting = 0
		}
	}
	p.Release(true)
	return sent
}

// speaking is speak beside the test. Its result waits for the end.
func (p *page) speaking(id ID, precedence uint8, d time.Duration) func() [][]byte {
	done := make(chan [][]byte, 1)
	go func() { done <- p.speak(id, precedence, d) }()
	return sync.OnceValue(func() [][]byte { return <-done })
}

// got fails the test unless the page gets these packets of a spurt, in order and each once.
func (p *page) got(id ID, sent [][]byte) {
	p.w.Helper()
	p.await("end", id)
	if all := p.all("packet", id); len(sent) == 0 || !slices.EqualFunc(all, sent, func(t told, b []byte) bool { return bytes.Equal(t.Packet, b) }) {
		p.w.Errorf("%d packets have come for the %d that were sent, or others", len(all), len(sent))
	}
}

// pauses is how long and how often a page that plays as browsers do has had to wait within a spurt.
func (p *page) pauses(id ID) (sum time.Duration, count int) {
	lead := time.Duration(p.await("start", id).LeadMS) * time.Millisecond
	var at time.Time
	for i, t := range p.all("packet", id) {
		if i == 0 {
			at = t.at.Add(lead)
		} else if t.at.After(at) {
			sum, count, at = sum+t.at.Add(lead).Sub(at), count+1, t.at.Add(lead)
		}
		at = at.Add(time.Duration(len(t.Packet)/FrameBytes) * Frame)
	}
	return sum, count
}

// rate is the bit/s that a node has sent to another while work was done.
func (w *world) rate(from, to *Station, work func()) float64 {
	before, began := w.Sent(from.Bus, to.Bus).Bytes, time.Now()
	work()
	return float64(w.Sent(from.Bus, to.Bus).Bytes-before) * 8 / time.Since(began).Seconds()
}
