package linking

import (
	"bytes"
	"context"
	"crypto/hpke"
	"crypto/rand"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/media/cascade"
	"outrider/media/cascade/cascadetest"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A testSource has the password "right". Package node tests real accounts.
type testSource struct {
	batch   []byte
	batches atomic.Int32
	files   atomic.Bool
}

func (*testSource) allowed() error                             { return nil }
func (*testSource) register(identity.DeviceID, []byte) error   { return nil }
func (*testSource) Chunk(context.Context, int) ([]byte, error) { return nil, nil }

func (*testSource) grant(_ context.Context, password []byte, _ message) (*grant, error) {
	time.Sleep(2 * firstRetry) // a slow board, so that the request is repeated
	if string(password) != "right" {
		return nil, chat.ErrPassword
	}
	return &grant{}, nil
}

func (s *testSource) Next(files bool) ([]byte, error) {
	s.batches.Add(1)
	s.files.Store(files)
	return s.batch, nil
}

// A row is the old node, a relay and the new node.
type row struct {
	*cascadetest.Network
	t               *testing.T
	old, relay, new *cascade.Bus
	source          *testSource
	code            code
	keepPassword    bool
}

func inRow(t *testing.T, shape cascadetest.Shape, do func(*testing.T, row)) {
	inRowWith(t, shape, "", do)
}

// inRowWith makes the code with a password.
func inRowWith(t *testing.T, shape cascadetest.Shape, password string, do func(*testing.T, row)) {
	synctest.Test(t, func(t *testing.T) {
		n := cascadetest.New(t)
		r := row{Network: n, t: t, old: n.Node("old"), relay: n.Node("relay"), new: n.Node("new"), source: &testSource{batch: make([]byte, 20_000)}}
		rand.Read(r.source.batch)
		n.Link(r.old, r.relay, shape)
		n.Link(r.relay, r.new, shape)
		o := must(newOffer(r.old, r.source, []byte(password)))
		r.code, r.keepPassword = o.code, password != ""
		go o.run(t.Context())
		do(t, r)
	})
}

func (r row) redeem(password string, want error) *client {
	r.t.Helper()
	c := must(newClient(r.new, r.code))
	r.t.Cleanup(c.member.Leave)
	if g, err := c.redeem(r.t.Context(), []byte(password), r.keepPassword); !errors.Is(err, want) || (g != nil) != (want == nil) {
		r.t.Fatalf("got %v, want %v", err, want)
	}
	return c
}

var lan = cascadetest.Shape{Delay: time.Millisecond}

func TestACodeWorksOnce(t *testing.T) {
	inRow(t, lan, func(t *testing.T, r row) {
		r.redeem("wrong", errPassword)
		guesser := r.redeem("wrong", errPassword)
		r.redeem("right", nil)
		r.redeem("right", errCode)
		if _, err := guesser.nextBatch(t.Context()); err == nil || r.source.batches.Load() > 0 {
			t.Error("history is served without the password")
		}
	})
}

func TestAStolenCodeAllowsThreeGuesses(t *testing.T) {
	inRow(t, lan, func(_ *testing.T, r row) {
		for range 3 {
			r.redeem("wrong", errPassword)
		}
		r.redeem("right", errCode)
	})
}

func TestACodeExpires(t *testing.T) {
	inRow(t, lan, func(_ *testing.T, r row) {
		time.Sleep(9 * time.Minute)
		r.redeem("wrong", errPassword)
		time.Sleep(time.Minute)
		r.redeem("right", errNoAnswer)
	})
}

func TestAStolenCodeDoesNotAttractThePassword(t *testing.T) {
	inRow(t, lan, func(t *testing.T, r row) {
		r.Cut(r.old, r.relay)
		other := must(newOffer(r.relay, r.source, nil))
		other.member.Leave()
		c := must(newClient(r.relay, r.code))
		other.code, other.member, other.frames = r.code, c.member, c.frames
		go other.run(t.Context())
		r.redeem("right", errNoAnswer)
	})
}

func TestACopyOverASlowRadioSurvivesAnOutage(t *testing.T) {
	radio := cascadetest.Shape{Rate: 9600, Delay: 200 * time.Millisecond, Loss: 0.05}
	inRow(t, radio, func(t *testing.T, r row) {
		began := time.Now()
		c := r.redeem("right", nil)
		t.Logf("linked in %v with %d B", time.Since(began), r.Sent(r.relay, r.new).Bytes+r.Sent(r.new, r.relay).Bytes)
		time.AfterFunc(20*time.Second, func() { r.Cut(r.old, r.relay) })
		time.AfterFunc(3*time.Minute, func() { r.Link(r.old, r.relay, radio) })
		if got := must(c.nextBatch(t.Context())); !bytes.Equal(got, r.source.batch) || r.source.batches.Load() != 1 || r.source.files.Load() {
			t.Errorf("%d B in %d batches, files %v", len(got), r.source.batches.Load(), r.source.files.Load())
		}
	})
}

func TestTypedCodes(t *testing.T) {
	c := code("0123456789ABCDEFGH")
	if got, ok := parseCode(" oL" + strings.ToLower(c.text()[2:]) + "\n"); !ok || got != c {
		t.Errorf("%q, %v", got, ok)
	}
	if _, ok := parseCode("7" + c.text()[1:]); ok {
		t.Error("a typing error passes")
	}
}

func FuzzRequests(f *testing.F) {
	key := must(hpke.MLKEM768X25519().GenerateKey())
	f.Add(must(identity.Marshal(message{Seq: 1, Op: opTexts, Offset: 2, Size: 9})))
	f.Add(must(identity.Marshal(message{Share: maskOfNew.Bytes()})))
	f.Add(compress([]byte("text")))
	f.Add([]byte(codeOf(nil).text()))
	f.Fuzz(func(t *testing.T, plain []byte) {
		parseCode(string(plain))
		_, _ = decompress(plain)
		o := &offer{key: key, password: []byte("right"), source: &testSource{}, state: "copying", session: new(code("").key())}
		for _, kind := range []byte{kindHello, kindRedeem, kindCall} {
			if reply := o.answer(t.Context(), identity.AppendSeal([]byte{kind}, *o.session, plain, []byte{kind})); len(reply) > cascade.MaxControl {
				t.Errorf("a reply of %d B", len(reply))
			}
		}
	})
}

func (s *testSource) NextInAES(context.Context) ([]byte, error) { return s.Next(true) }
