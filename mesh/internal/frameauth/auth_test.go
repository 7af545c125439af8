package frameauth

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"outrider/mesh/identity"
)

type trust struct {
	keys   [][]byte
	refuse bool
	admits int
}

func (t *trust) Keys() [][]byte                               { return t.keys }
func (t *trust) Hello() []byte                                { return []byte("chain") }
func (t *trust) Held() []byte                                 { return nil }
func (t *trust) Give(identity.NodeID, []byte) ([]byte, error) { return t.keys[0], nil }

func (t *trust) Take(_ identity.NodeID, key []byte) error {
	if len(key) > 0 {
		t.keys = append([][]byte{key}, t.keys...)
	}
	return nil
}

func (t *trust) Admit(identity.NodeID, []byte) (until time.Time, err error) {
	if t.admits++; t.refuse {
		err = errors.New("revoked")
	}
	return until, err
}

func shortWindow() time.Duration { return 200 * time.Millisecond }

func start(t testing.TB, n int) (*Endpoint, *trust) {
	tr := &trust{keys: [][]byte{make([]byte, 32)}}
	e := New(Config{
		Key: identity.PrivateKeyFromSeed([32]byte{byte(n), byte(n >> 8)}), Trust: tr, FrameSize: 200, Rand: rand.NewPCG(1, 1),
		Window: shortWindow, Quiet: shortWindow, Dropped: func(uint32) {},
	})
	if err := e.Recheck(0); err != nil {
		t.Fatal(err)
	}
	return e, tr
}

// flush delivers what an endpoint has to say, and returns the number of frames.
func flush(t testing.TB, now time.Duration, from, to *Endpoint) int {
	frames, _, err := from.Poll(now)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range frames {
		to.Open(now, now, f)
	}
	return len(frames)
}

func opens(e *Endpoint, raw []byte) bool {
	payloads, _ := e.Open(time.Second, time.Second, raw)
	return len(payloads) > 0
}

func TestOnlyTheSendersNewFramesOpen(t *testing.T) {
	a, _ := start(t, 1)
	b, _ := start(t, 2)
	member, _ := start(t, 3)
	member.id, member.claim = a.id, a.claim
	if flush(t, time.Second, member, b); len(b.sessions) > 0 {
		t.Fatal("a member has claimed another node's session")
	}
	flush(t, time.Second, a, b)
	member.counter = 1000
	if opens(b, member.Seal([]byte("forged"))) {
		t.Error("a member has sent in another node's name")
	}
	first, second := a.Seal([]byte("one")), a.Seal([]byte("two"))
	for i := range first {
		changed := bytes.Clone(first)
		changed[i] ^= 1
		if opens(b, changed) || opens(b, first[:i]) {
			t.Fatalf("byte %d can be changed or cut", i)
		}
	}
	if !opens(b, second) || !opens(b, first) || opens(b, first) || opens(b, second) {
		t.Error("reordered frames must open, each once")
	}
}

func TestASecretGoesOnlyToWhoIsAdmittedNow(t *testing.T) {
	for _, revoked := range []bool{false, true} {
		a, giver := start(t, 1)
		b, taker := start(t, 2)
		flush(t, time.Second, a, b)
		flush(t, time.Second, b, a)
		if err := errors.Join(giver.Take(identity.NodeID{}, bytes.Repeat([]byte{1}, 32)), a.Recheck(time.Second)); err != nil {
			t.Fatal(err)
		}
		giver.refuse = revoked // and nobody has called Recheck yet
		flush(t, 2*time.Second, a, b)
		flush(t, 3*time.Second, b, a)
		flush(t, 4*time.Second, a, b)
		if got := len(taker.keys) == 2; got == revoked {
			t.Errorf("revoked: %t, got the secret: %t", revoked, got)
		}
	}
}

func TestAFloodUnderTheNetworkKeyCostsBoundedWork(t *testing.T) {
	victim, tr := start(t, 0)
	tr.refuse = true
	answers := 0
	for i := 1; i <= 1000; i++ {
		now := time.Second + time.Duration(i)*time.Millisecond
		stranger, _ := start(t, i)
		victim.Open(now, now, stranger.Seal(nil))
		flush(t, now, stranger, victim)
	}
	asker, _ := start(t, 1)
	for now := 2 * time.Second; now < time.Minute; now += 10 * time.Millisecond {
		victim.Open(now, now, question(asker, victim))
		answers += flush(t, now, victim, asker)
	}
	if tr.admits > 310 || answers > 20 || len(victim.early) > maxEarly {
		t.Errorf("%d chains verified, %d frames sent, %d kept", tr.admits, answers, len(victim.early))
	}
}

func TestRecordingsOfEarlierRunsDoNotEndASession(t *testing.T) {
	victim, _ := start(t, 1)
	sender, _ := start(t, 2)
	flush(t, time.Second, sender, victim)
	for i := range 3 * maxSessionsOf {
		earlier, _ := start(t, 2)
		flush(t, time.Duration(2+i)*time.Second, earlier, victim)
	}
	if _, known := victim.Node(sender.Name()); !known || len(victim.sessions) != maxSessionsOf {
		t.Errorf("the running session is known: %t, among %d", known, len(victim.sessions))
	}
}

func TestUnknownSessionsDoNotCrowdOutAHello(t *testing.T) {
	victim, _ := start(t, 1)
	asker, _ := start(t, 2)
	victim.Poll(time.Second) // its first hello is lost
	now := 2 * time.Second
	for i := range 2 * maxSessions {
		victim.Open(now, now, frame{key: asker.keys[0], session: sessionID{1, byte(i), byte(i >> 8)}, counter: 1}.seal(asker.cfg.Key))
	}
	victim.Open(now, now, asker.seal(asker.keys[0], kindWho, binary.BigEndian.AppendUint32(nil, victim.Name())))
	if len(victim.plans) > maxSessions+1 {
		t.Errorf("%d plans", len(victim.plans))
	}
	flush(t, now+time.Second, victim, asker)
	if _, known := asker.Node(victim.Name()); !known {
		t.Error("the request for a hello was not answered")
	}
}

func TestHellosAreAnsweredSoonAfterCongestion(t *testing.T) {
	a, _ := start(t, 1)
	a.cfg.Window = func() time.Duration { return time.Minute }
	b, _ := start(t, 2)
	who := b.seal(b.keys[0], kindWho, binary.BigEndian.AppendUint32(nil, a.Name()))
	a.Poll(time.Second) // its first hello is lost
	a.cfg.Window = shortWindow
	a.Open(2*time.Minute, 2*time.Minute, who)
	if flush(t, 2*time.Minute+time.Second, a, b); len(b.sessions) == 0 {
		t.Error("the request for a hello was not answered")
	}
}

func TestQuestionsAreSpacedInACrowd(t *testing.T) {
	e, _ := start(t, 0)
	for i := 1; i <= crowd+1; i++ {
		other, _ := start(t, i)
		flush(t, time.Second, other, e)
	}
	unknown, _ := start(t, 99)
	e.Poll(time.Second)
	asked := 0
	for now := time.Second; now < 5*time.Second; now += 100 * time.Millisecond {
		e.Open(now, now, unknown.Seal(nil))
		asked += flush(t, now, e, unknown)
	}
	if asked != 2 {
		t.Errorf("%d questions in four seconds", asked)
	}
}

func FuzzOpen(f *testing.F) {
	for k := range byte(kindGrant + 1) {
		f.Add(k, append([]byte{0, 0, 0, 1}, make([]byte, 80)...))
		f.Add(k, []byte{0, 0, 1, 2, 9})
	}
	f.Fuzz(func(t *testing.T, k byte, body []byte) {
		a, _ := start(t, 1)
		b, tr := start(t, 2)
		flush(t, time.Second, a, b)
		if opens(b, body) {
			t.Fatal("bytes without a key have opened")
		}
		if body = bytes.Clone(body); len(body) >= 8 {
			binary.BigEndian.PutUint32(body[4:], b.Name())
		}
		if opens(b, a.seal(a.keys[0], kind(k), body)) != (kind(k) == kindData) || len(tr.keys) != 1 {
			t.Fatal("a frame was taken for another kind")
		}
		flush(t, time.Minute, b, a)
	})
}

func TestDataWaitsForTheFirstHellosOnly(t *testing.T) {
	e, _ := start(t, 0)
	waited := 0
	for i := 1; i <= 100; i++ {
		now := time.Duration(i) * shortWindow()
		if now < e.Opening() {
			waited++
		}
		other, _ := start(t, i)
		flush(t, now, other, e)
	}
	if waited != maxOpening {
		t.Errorf("data waited for %d of 100 hellos, want %d", waited, maxOpening)
	}
}
