package p2p

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// A purse is the secrets of one node: words that grow.
type purse struct {
	mu    sync.Mutex
	words []byte
	mute  error // of Give
	grown chan struct{}
}

func newPurse(words string) *purse {
	return &purse{words: []byte(words), grown: make(chan struct{}, 100)}
}

func (p *purse) Held() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.words)
}

func (p *purse) Give(_ identity.NodeID, held []byte) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := []byte{'.'}
	for _, w := range p.words {
		if !bytes.Contains(held, []byte{w}) {
			out = append(out, w)
		}
	}
	return out, p.mute
}

func (p *purse) Take(_ identity.NodeID, given []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	had := slices.Clone(p.words)
	for _, w := range given[1:] {
		if !bytes.Contains(had, []byte{w}) { // both ends may open a stream at once
			p.words = append(p.words, w)
		}
	}
	slices.Sort(p.words)
	p.grown <- struct{}{}
	return nil
}

func (p *purse) await(t *testing.T, want string) {
	t.Helper()
	deadline := time.After(patience)
	for string(p.Held()) != want {
		select {
		case <-p.grown:
		case <-deadline:
			t.Fatalf("the purse holds %q, want %q", p.Held(), want)
		}
	}
}

// A new link makes the secrets of both ends equal, and so does Spread later;
// over QUIC as well.
func TestHandOver(t *testing.T) {
	for name, quic := range map[string]bool{"tcp": false, "quic": true} {
		t.Run(name, func(t *testing.T) {
			pa, pb := newPurse("abc"), newPurse("cd")
			with := func(p *purse) func(*Config) {
				return func(c *Config) { c.Secrets, c.Profile.QUIC = p, quic }
			}
			a, b, la, lb := linked(t, newLayer(t, 0, with(pa)), newLayer(t, 1, with(pb)))
			pa.await(t, "abcd")
			pb.await(t, "abcd")
			if err := pb.Take(identity.NodeID{}, []byte(".e")); err != nil {
				t.Fatal(err)
			}
			b.Spread()
			pa.await(t, "abcde")
			passes(t, la, lb)
			_ = a
		})
	}
}

// A peer that does not know the protocol, and one whose secrets fail, keep
// their link.
func TestHandOverFails(t *testing.T) {
	broken := newPurse("ab")
	broken.mute = errors.New("no")
	for name, other := range map[string]func(*Config){
		"unknown there": func(*Config) {},
		"broken there":  func(c *Config) { c.Secrets = broken },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPurse("c")
			_, _, la, lb := linked(t, newLayer(t, 0, func(c *Config) { c.Secrets = p }), newLayer(t, 1, other))
			passes(t, la, lb)
			passes(t, lb, la)
			if got := string(p.Held()); got != "c" {
				t.Errorf("the purse holds %q", got)
			}
		})
	}
}

// Two ends hand over as well if one of them is of before secrets were sealed, and
// whichever opens the stream.
func TestHandOverToTheFirstRelease(t *testing.T) {
	long := strings.Repeat("s", secretSize)
	for name, old := range map[string][2]bool{"both new": {}, "leader old": {true, false}, "follower old": {false, true}} {
		t.Run(name, func(t *testing.T) {
			pa, pb := newPurse("a"+long), newPurse("b")
			_, b, _, _ := linked(t, newLayer(t, 0, func(c *Config) { c.Secrets, c.unsealed = pa, old[0] }), newLayer(t, 1, func(c *Config) { c.Secrets, c.unsealed = pb, old[1] }))
			pa.await(t, "ab"+long)
			pb.await(t, "ab"+long)
			if err := pb.Take(identity.NodeID{}, []byte("."+strings.Repeat("x", secretSize))); err != nil {
				t.Fatal(err)
			}
			b.Spread()
			pa.await(t, "ab"+long+strings.Repeat("x", secretSize))
		})
	}
}

// Whoever reads the connection, as a quantum computer may one day, does not
// read the secret. A gift opens for its taker alone.
func TestSecretsAreSealedInsideTheConnection(t *testing.T) {
	secret := bytes.Repeat([]byte("network secret! "), 4)
	info := sealInfo(identity.NodeID{1}, identity.NodeID{2})
	for name, c := range map[string]struct {
		given  []byte
		theirs []byte
		opens  bool
	}{
		"a secret":       {secret, info, true},
		"nothing":        {[]byte{0x80}, info, true},
		"to another one": {secret, sealInfo(identity.NodeID{1}, identity.NodeID{3}), false},
	} {
		t.Run(name, func(t *testing.T) {
			giver, taker := net.Pipe()
			defer giver.Close()
			defer taker.Close()
			var wire bytes.Buffer
			done := make(chan error, 1)
			go func() {
				done <- handSealed(io.MultiWriter(giver, &wire), bufio.NewReader(giver), c.given, info, func() error { return nil })
			}()
			got, err := takeSealed(taker, bufio.NewReader(taker), c.theirs, always)
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			if (err == nil) != c.opens || c.opens && !bytes.Equal(got, c.given) {
				t.Errorf("taken: %q, %v", got, err)
			}
			if bytes.Contains(wire.Bytes(), secret[:16]) {
				t.Error("the secret passes in the clear")
			}
		})
	}
	// Revoked while its key was on its way.
	giver, taker := net.Pipe()
	defer giver.Close()
	go func() {
		defer taker.Close()
		_, _ = takeSealed(taker, bufio.NewReader(taker), info, always)
	}()
	revoked := errors.New("revoked")
	if err := handSealed(giver, bufio.NewReader(giver), secret, info, func() error { return revoked }); !errors.Is(err, revoked) {
		t.Errorf("a revoked peer: %v", err)
	}
}

// Whatever a neighbour says in place of a key or a sealed gift, both sides end.
func FuzzSealedGift(f *testing.F) {
	f.Add(block([]byte{payloadPlain, 0x80}))
	f.Add(append(block([]byte{payloadSealed}), block(make([]byte, 1200))...))
	f.Add(block(make([]byte, 1216)))
	info := sealInfo(identity.NodeID{1}, identity.NodeID{2})
	f.Fuzz(func(t *testing.T, said []byte) {
		given, err := takeSealed(io.Discard, bufio.NewReader(bytes.NewReader(said)), info, always)
		if err == nil && len(given) >= maxSecret {
			t.Errorf("%d bytes taken", len(given))
		}
		_ = handSealed(io.Discard, bufio.NewReader(bytes.NewReader(said)), make([]byte, 100), info, func() error { return nil })
	})
}

// A revoked peer with an open connection asks: it gets nothing, and loses the
// connection. A stranger is not served at all.
func TestHandOverOnlyToTheAdmitted(t *testing.T) {
	p, thief, doors := newPurse("-"), newPurse("-"), newClub("ours")
	_, b, _, lb := linked(t, newLayer(t, 0, func(c *Config) { c.Secrets, c.Admission = p, doors }), newLayer(t, 1, func(c *Config) { c.Secrets = thief }))
	<-thief.grown        // what a new link brings is over
	doors.revoke(b.self) // and nobody has called Recheck yet
	for purse, word := range map[*purse]string{p: ".secret", thief: ".?"} {
		if err := purse.Take(identity.NodeID{}, []byte(word)); err != nil {
			t.Fatal(err)
		}
	}
	b.Spread()
	wantEnd(t, lb)
	if got := string(thief.Held()); got != "-?" {
		t.Errorf("the thief holds %q", got)
	}

	victim := start(t, newLayer(t, 2, func(c *Config) { c.Secrets = p }))
	s, err := stranger(t, victim, 3, nil).Open(soon(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := propose(s, protoSecret, block([]byte("-"))); err != nil {
		t.Fatal(err)
	}
	if err := agreed(bufio.NewReader(s), protoSecret); err == nil {
		t.Error("a stranger was served")
	}
}

// Blocks beyond the limit end the stream, not the link.
func TestHandOverLimits(t *testing.T) {
	for name, size := range map[string]int{"one past the limit": maxSecret + 1, "4 GiB": 1 << 32} {
		t.Run(name, func(t *testing.T) {
			p := newPurse("a")
			a, b, la, lb := linked(t, newLayer(t, 0, nil), newLayer(t, 1, func(c *Config) { c.Secrets = p }))
			a.mu.Lock()
			c := a.peers[b.self].live.conn
			a.mu.Unlock()
			s, err := c.Open(soon(t))
			if err != nil {
				t.Fatal(err)
			}
			if err := propose(s, protoSecret, binary.AppendUvarint(nil, uint64(size))); err != nil {
				t.Fatal(err)
			}
			r := bufio.NewReader(s)
			if agreed(r, protoSecret) == nil {
				if _, err := readBlock(r, maxSecret); err == nil {
					t.Error("an answer came")
				}
			}
			passes(t, la, lb)
		})
	}
}

// STREAMS.md section 7 says which links a quantum computer could read later: those
// over TCP. QUIC's TLS agrees on a hybrid key.
func TestQUICAgreesOnAHybridKey(t *testing.T) {
	quic := func(c *Config) { c.Profile = calm(cla.LAN, true) }
	a, b := start(t, newLayer(t, 0, quic)), start(t, newLayer(t, 1, quic))
	r := newRelay(t, b.Addrs()[0])
	r.mu.Lock()
	r.udpOnly = true // or TCP would win where a handshake of QUIC takes long
	r.mu.Unlock()
	if err := a.Dial(soon(t), b.self, []string{r.addr}); err != nil {
		t.Fatal(err)
	}
	q, ok := a.next(t).(*link).conn.session.(*quicSession)
	if !ok {
		t.Fatal("the link is not on QUIC")
	}
	if id := q.ConnectionState().TLS.CurveID; id != tls.X25519MLKEM768 {
		t.Errorf("keys are agreed on by %v", id)
	}
}

// Many reasons to hand over at once, on both sides, cost no link: over TCP a peer that
// is opened more streams than it has room for ends the connection.
func TestHandOverManyTimesAtOnce(t *testing.T) {
	for name, quic := range map[string]bool{"tcp": false, "quic": true} {
		t.Run(name, func(t *testing.T) {
			pa, pb := newPurse("a"), newPurse("b")
			with := func(p *purse) func(*Config) {
				return func(c *Config) { c.Secrets, c.Profile.QUIC = p, quic }
			}
			a, b, la, lb := linked(t, newLayer(t, 0, with(pa)), newLayer(t, 1, with(pb)))
			for i, p := range []*purse{pa, pb} {
				if err := p.Take(identity.NodeID{}, []byte{'.', byte('x' + i)}); err != nil {
					t.Fatal(err)
				}
				for range 20 {
					a.Spread()
					b.Spread()
				}
			}
			pa.await(t, "abxy")
			pb.await(t, "abxy")
			passes(t, la, lb)
			passes(t, lb, la)
		})
	}
}

func always() bool { return true }

// Who has got a secret from another neighbour meanwhile makes no key for it.
func TestNothingIsSealedForWhoHasIt(t *testing.T) {
	giver, taker := net.Pipe()
	defer giver.Close()
	asked := make(chan error, 1)
	go func() {
		asked <- handSealed(giver, bufio.NewReader(giver), make([]byte, secretSize), nil, func() error { return nil })
	}()
	if _, err := takeSealed(taker, bufio.NewReader(taker), nil, func() bool { return false }); !errors.Is(err, errTaken) {
		t.Errorf("it goes on: %v", err)
	}
	taker.Close()
	if err := <-asked; !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the giver was told more: %v", err)
	}
}
