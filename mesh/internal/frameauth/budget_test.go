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

func TestAnOldSecretDoesNotSpendTheBudgetOfMembers(t *testing.T) {
	for _, rate := range []int{0, 400, 1000} {
		sender, ts := start(t, 1)
		hearer, th := start(t, 2)
		revoked, _ := start(t, 3) // keeps the old secret
		flush(t, time.Second, sender, hearer)
		next := bytes.Repeat([]byte{1}, 32)
		if err := errors.Join(ts.Take(identity.NodeID{}, next), th.Take(identity.NodeID{}, next), sender.Recheck(time.Second), hearer.Recheck(time.Second)); err != nil {
			t.Fatal(err)
		}
		bad := frame{key: revoked.keys[0], session: sender.id, counter: 1 << 30}.seal(revoked.cfg.Key)
		r, got, sent := rand.New(rand.NewPCG(1, 2)), 0, 0
		for now := 2 * time.Second; now < 14*time.Second; now += 100 * time.Microsecond {
			if r.IntN(10000) < rate {
				hearer.Open(now, now, bad)
			}
			if now > 4*time.Second && r.IntN(500) == 0 {
				payloads, _ := hearer.Open(now, now, sender.Seal([]byte("text")))
				got, sent = got+len(payloads), sent+1
			}
		}
		if got != sent {
			t.Errorf("with %d false frames a second, %d of a member's frames open, want %d", rate, got, sent)
		}
	}
}

func TestARecordedHelloDoesNotSpendTheBudgetOfMembers(t *testing.T) {
	hearer, _ := start(t, 1)
	known, _ := start(t, 2)
	recorded, _, _ := known.Poll(time.Second)
	r, got, sent := rand.New(rand.NewPCG(1, 2)), 0, 0
	for now := time.Second; now < 16*time.Second; now += time.Millisecond {
		if r.IntN(5) == 0 {
			hearer.Open(now, now, recorded[0])
		}
		if now > 6*time.Second && r.IntN(200) == 0 {
			sent++
			newcomer, _ := start(t, 10+sent)
			flush(t, now, newcomer, hearer)
			if _, ok := hearer.Node(newcomer.Name()); ok {
				got++
			}
		}
	}
	if got != sent {
		t.Errorf("%d new hellos are taken, want %d", got, sent)
	}
}

func TestAnOldSecretAsksForNoIdentity(t *testing.T) {
	node, tr := start(t, 1)
	revoked, _ := start(t, 2)
	node.Poll(time.Second)
	for g := range byte(15) {
		_ = tr.Take(identity.NodeID{}, bytes.Repeat([]byte{g + 1}, 32))
	}
	if err := node.Recheck(time.Second); err != nil {
		t.Fatal(err)
	}
	node.Poll(time.Minute)
	heard := node.Seal(nil) // its session is in the clear
	node.Open(time.Hour, time.Hour, revoked.seal(revoked.keys[0], kindWho, heard[1:5]))
	flush(t, time.Hour+time.Second, node, revoked)
	if id, ok := revoked.Node(node.Name()); ok {
		t.Errorf("15 secrets later, the node answers with its permanent id %s", id.Short())
	}
}

// question asks for the hello of another endpoint.
func question(from, about *Endpoint) []byte {
	return from.seal(from.keys[0], kindWho, binary.BigEndian.AppendUint32(nil, about.Name()))
}

// rotate gives an endpoint further secrets, the same for every endpoint.
func rotate(t *testing.T, e *Endpoint, count byte) {
	for g := range count {
		if err := errors.Join(e.cfg.Trust.Take(identity.NodeID{}, bytes.Repeat([]byte{g + 1}, 32)), e.Recheck(0)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAMemberIsIntroducedDuringAFlood(t *testing.T) {
	for _, flood := range []string{"old questions", "old hellos", "old sessions", "a recorded question", "recorded runs"} {
		t.Run(flood, func(t *testing.T) {
			current := func(n int) *Endpoint {
				e, _ := start(t, n)
				rotate(t, e, 1)
				e.plans = nil // its first hello is lost
				return e
			}
			node, member := current(1), current(2)
			revoked, _ := start(t, 3)
			recorded := [][]byte{question(current(4), node)}
			for range 2 * maxSessionsOf {
				run := current(4)
				recorded = append(recorded, run.carryOut(0, plan{kind: kindHello, key: run.keys[0]})[0], run.Seal(nil))
			}
			falseHello := func() []byte { return revoked.seal(revoked.keys[0], kindHello, revoked.claim) }
			const joins, step = 20 * time.Second, 10 * time.Millisecond
			texts := 0
			for i := range int((joins + 2*time.Second) / step) {
				now := time.Duration(i) * step
				hear := func(frames ...[]byte) {
					for _, f := range frames {
						payloads, _ := node.Open(now, now, f)
						if len(payloads) > 0 && payloads[0].From == member.Name() {
							texts++
						}
					}
				}
				switch flood {
				case "old questions":
					hear(question(revoked, node))
				case "old hellos":
					hear(falseHello())
				case "old sessions":
					hear(frame{key: revoked.keys[0], session: sessionID{1, byte(i), byte(i >> 8)}}.seal(revoked.cfg.Key))
				case "a recorded question":
					hear(recorded[0])
				case "recorded runs":
					hear(recorded[1:]...)
				}
				if now < joins {
					node.Poll(now)
					continue
				}
				if now == joins {
					hear(member.Seal([]byte("text")), question(member, node))
				}
				flush(t, now, node, member)
				frames, _, _ := member.Poll(now)
				hear(frames...)
			}
			if _, known := member.Node(node.Name()); !known || texts != 1 {
				t.Errorf("the member knows the node: %t, and %d texts arrived; want true and 1", known, texts)
			}
		})
	}
}

func TestAMemberReturnsAfterManySecrets(t *testing.T) {
	for name, begin := range map[string]func(byte) (*Endpoint, *trust){
		"IP":           func(n byte) (*Endpoint, *trust) { return start(t, int(n)) },
		"packet radio": func(n byte) (*Endpoint, *trust) { return startPacket(t, n, &Packet{}) },
	} {
		node, _ := begin(1)
		rotate(t, node, 15)
		node.plans = nil
		member, _ := begin(2)
		for now := 24 * time.Hour; now < 24*time.Hour+time.Minute; now += 100 * time.Millisecond {
			flush(t, now, member, node)
			flush(t, now, node, member)
		}
		if got, want := member.keys[0].mark, node.keys[0].mark; got != want {
			t.Errorf("%s: the member's newest secret is %x, want %x", name, got, want)
		}
	}
}
