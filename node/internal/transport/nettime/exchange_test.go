package nettime

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
)

// A member is the logic of one node, without its I/O.
type member struct {
	*exchange
	own   reading
	start time.Duration
	next  int // index of the first note that it has not heard
}

func newMember(own reading, random *rand.Rand) *member {
	own.local = true
	m := &member{exchange: newExchange(newEvidence(), random), own: own}
	m.evidence.update(own, time.Time{}, 0)
	return m
}

func (m *member) off() time.Duration { return m.evidence.verdict.lead.zero.Sub(right) }

// A unit floods every note to all members, one second later.
type unit struct {
	members []*member
	notes   []heardNote
	now     time.Duration
}

func (u *unit) run(span, step time.Duration) {
	for end := u.now + span; u.now < end; u.now += step {
		var present []identity.NodeID
		running := slices.DeleteFunc(slices.Clone(u.members), func(m *member) bool { return m.start > u.now })
		for _, m := range running {
			present = append(present, m.own.signer)
		}
		for _, m := range running {
			m.window = time.Duration(len(present)) * minTurn
			m.own.taken = u.now
			m.evidence.update(m.own, time.Time{}, u.now)
			for ; m.next < len(u.notes) && u.notes[m.next].made+time.Second <= u.now; m.next++ {
				if h := u.notes[m.next]; h.signer != m.own.signer {
					m.hear(h, u.now)
				}
			}
			m.meet(present, u.now)
			if n, ok := m.due(u.now); ok {
				id := noteID(binary.BigEndian.AppendUint64(nil, uint64(len(u.notes))))
				m.made(id, u.now)
				u.notes = append(u.notes, heardNote{note: n, id: id, signer: m.own.signer, admin: m.own.admin, made: u.now})
			}
		}
	}
}

// Boards start within half a minute. One node has a right source, and another may have a wrong phone.
func TestAllLearnTheTimeAndFallSilent(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 0))
		var u unit
		for node := range byte(2 + r.IntN(14)) {
			own := at(node+1, sourceStopped, -time.Duration(r.IntN(4))*5*time.Hour)
			if node == 0 {
				own = at(1, sourceNTP, 0)
				own.admin = r.IntN(2) == 0
			}
			m := newMember(own, r)
			m.start = time.Duration(r.IntN(30)) * time.Second
			if r.IntN(2) == 0 {
				phone := m.own
				phone.source, phone.zero = sourcePhone, right.Add(time.Duration(count(node == 1))*day)
				m.evidence.phones[identity.UserID{}] = phone
			}
			u.members = append(u.members, m)
		}
		u.run(90*time.Second, time.Second/2)
		for i, m := range u.members {
			if m.off().Abs() > goal {
				t.Errorf("seed %d: node %d is off by %v after a minute, want at most %v", seed, i, m.off(), goal)
			}
		}
		sent := len(u.notes)
		if most := 5 * len(u.members); sent > most {
			t.Errorf("seed %d: %d nodes sent %d notes, want at most %d", seed, len(u.members), sent, most)
		}
		u.run(refreshEvery-time.Hour, 10*time.Minute)
		if later := len(u.notes) - sent; later > 0 {
			t.Errorf("seed %d: %d more notes in the next hours, want none", seed, later)
		}
	}
}

func TestARecordingMovesNoClock(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	u := unit{members: []*member{newMember(at(1, sourceNTP, 9*day).ofAdmin(), r), newMember(at(2, sourceNTP, 9*day), r), newMember(at(3, sourceStopped, 0), r)}}
	u.run(time.Minute, time.Second)
	if v := u.members[2].evidence.verdict; !v.confirmed {
		t.Fatalf("the live exchange gives %+v, want a confirmed time", v)
	}
	restarted, questions := newMember(at(3, sourceStopped, 0), r), 0
	for now := time.Duration(0); now < time.Hour; now += 5 * time.Second {
		for _, h := range u.notes {
			h.made = now
			restarted.hear(h, now)
		}
		if n, ok := restarted.due(now); ok {
			restarted.made(noteID{0xff, byte(questions)}, now)
			questions += count(n.Asks)
		}
	}
	if restarted.off() != 0 {
		t.Errorf("the recording moved the time by %v, want 0", restarted.off())
	}
	if most := questionBurst + int(time.Hour/questionEvery); questions > most {
		t.Errorf("the recording caused %d questions in an hour, want at most %d", questions, most)
	}
}

// On a slow channel a note waits for minutes in queues that do not age it.
func TestOnlyALagBeyondTheQueuesIsQuestioned(t *testing.T) {
	const slow, fast = 40 * time.Second, time.Second // windows
	for name, c := range map[string]struct {
		window, off time.Duration
		asks        bool
	}{
		"delayed on a slow channel":    {slow, -4 * time.Minute, false},
		"ahead on a slow channel":      {slow, 4 * time.Minute, true},
		"far behind on a slow channel": {slow, -time.Hour, true},
		"behind on a fast channel":     {fast, -4 * time.Minute, true},
	} {
		m := newMember(at(1, sourceNTP, 0), rand.New(rand.NewPCG(1, 0)))
		m.window = c.window
		m.hear(heardNote{note: noteOf(at(0, sourceNTP, c.off), 0), signer: identity.NodeID{2}}, 0)
		if n, _ := m.due(c.window); n.Asks != c.asks {
			t.Errorf("%s: asks = %t, want %t", name, n.Asks, c.asks)
		}
	}
}

func TestALagThatWasMeasuredIsNotQuestionedAgain(t *testing.T) {
	m := newMember(at(1, sourceNTP, 0), rand.New(rand.NewPCG(1, 0)))
	m.window = 40 * time.Second
	m.evidence.addNode(at(2, sourceNTP, -4*time.Minute))
	m.hear(heardNote{note: noteOf(at(0, sourceNTP, -4*time.Minute), 0), signer: identity.NodeID{2}}, 0)
	if n, _ := m.due(m.window); n.Asks {
		t.Error("the node asks about a clock that it knows to be behind")
	}
}

func TestACorrectionOfTheOriginIsQuestionedOnASlowChannel(t *testing.T) {
	m := newMember(at(1, sourceStopped, -day), rand.New(rand.NewPCG(1, 0)))
	m.window = 40 * time.Second
	m.evidence.addNode(at(2, sourceNTP, 5*time.Minute).through(3))
	m.hear(heardNote{note: noteOf(at(0, sourceNTP, 0), 0), signer: identity.NodeID{2}}, 0)
	if n, _ := m.due(m.window); !n.Asks {
		t.Error("the node keeps to the time that its origin has taken back")
	}
}

func TestOnlyTheDoubtedNodeAnswersOneWithItsOwnSource(t *testing.T) {
	doubted := noteID{1}
	for name, c := range map[string]struct {
		asker   source
		about   noteID
		answers bool
	}{
		"about this node":          {sourceNTP, doubted, true},
		"about another node":       {sourceNTP, noteID{2}, false},
		"the asker needs the time": {sourceStopped, noteID{2}, true},
	} {
		m := newMember(at(1, sourceNTP, 0).ofAdmin(), rand.New(rand.NewPCG(1, 0)))
		m.made(doubted, 0)
		question := noteOf(at(0, c.asker, 0), 0)
		question.Asks, question.Echoes = true, []echo{{ID: c.about}}
		m.hear(heardNote{note: question, id: noteID{3}, signer: identity.NodeID{2}}, 0)
		if _, answers := m.due(time.Minute); answers != c.answers {
			t.Errorf("%s: answers = %t, want %t", name, answers, c.answers)
		}
	}
}

func TestFalseAgesStayWithinTheRoundTrip(t *testing.T) {
	const asked, roundTrip = time.Hour, 10 * time.Second
	for _, age := range []uint16{0, 5, 600, 65535} {
		for _, made := range []time.Duration{0, asked, asked + roundTrip} {
			m := newMember(at(0, sourceStopped, -day), rand.New(rand.NewPCG(1, 0)))
			m.made(noteID{1}, asked)
			n := noteOf(at(0, sourceNTP, 0), asked+roundTrip/2)
			n.Echoes = []echo{{ID: noteID{1}, AgeS: age}}
			m.hear(heardNote{note: n, signer: identity.NodeID{1}, made: made}, asked+roundTrip)
			if m.off().Abs() > roundTrip/2 {
				t.Errorf("question's age %d s, answer made at %v: off by %v, want at most %v", age, made, m.off(), roundTrip/2)
			}
		}
	}
}

// A radio's queue delays notes without ageing them: first the answer, then the question.
func TestTwoDelayedExchangesGiveAnExactTime(t *testing.T) {
	const delay = 20 * time.Second
	m := newMember(at(0, sourceStopped, -day), rand.New(rand.NewPCG(1, 0)))
	for i, signedAfter := range []time.Duration{0, delay} {
		id, asked := noteID{byte(i)}, time.Duration(i)*time.Minute
		m.made(id, asked)
		n := noteOf(at(0, sourceNTP, 0), asked+signedAfter)
		n.Echoes = []echo{{ID: id}}
		m.hear(heardNote{note: n, signer: identity.NodeID{1}, made: asked + delay}, asked+delay)
	}
	if m.off() != 0 {
		t.Errorf("off by %v, want 0", m.off())
	}
}
