package frameauth

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"outrider/mesh/identity"
)

func startPacket(t testing.TB, n byte, p *Packet) (*Endpoint, *trust) {
	tr := &trust{keys: [][]byte{make([]byte, 32)}}
	p.Period, p.Met, p.Save = shortWindow, func(uint32) {}, func(state []byte) { p.State = state }
	p.Rekeyed = func(uint32) {}
	e := New(Config{
		Key: identity.PrivateKeyFromSeed([32]byte{n}), Trust: tr, FrameSize: 200, Rand: rand.NewPCG(1, 1),
		Window: shortWindow, Quiet: shortWindow, Dropped: func(uint32) {}, Packet: p,
	})
	if err := e.Recheck(0); err != nil {
		t.Fatal(err)
	}
	return e, tr
}

// talk returns how many frames two endpoints exchange until they are done.
func talk(t testing.TB, a, b *Endpoint) (frames int) {
	for now := time.Duration(0); now < 20*time.Second; now += 100 * time.Millisecond {
		frames += flush(t, now, a, b) + flush(t, now, b, a)
	}
	return frames
}

func TestAChainIsSentOnlyToStrangers(t *testing.T) {
	var kept Packet
	a, _ := startPacket(t, 1, &kept)
	b, _ := startPacket(t, 2, &Packet{Known: func() map[identity.NodeID][]byte {
		return map[identity.NodeID][]byte{identity.NodeID(a.claim): []byte("chain")}
	}})
	if n := talk(t, a, b); n != 4 {
		t.Errorf("%d frames, want two hellos, one question and one chain", n)
	}
	b.cfg.Packet.Known = nil
	if a, _ = startPacket(t, 1, &kept); !opens(a, b.SealUnsigned([]byte("text"))) {
		t.Error("a restarted node does not hear before it has spoken")
	}
	if n := talk(t, a, b); n != 1 || !opens(b, a.SealUnsigned([]byte("text"))) {
		t.Errorf("%d frames after a restart, want one hello that admits", n)
	}
	a, tr := startPacket(t, 1, &kept)
	if tr.refuse = true; a.Recheck(0) != nil || opens(a, b.SealUnsigned([]byte("text"))) {
		t.Error("a saved session outlasts its revocation")
	}
	kept.State[1+claimSize] ^= 0x7f
	if a, _ = startPacket(t, 1, &kept); len(a.sessions) > 0 {
		t.Error("a damaged state was used")
	}
}

func TestPacketFramesOpenOnceAndUnchanged(t *testing.T) {
	a, _ := startPacket(t, 1, &Packet{})
	b, _ := startPacket(t, 2, &Packet{})
	talk(t, a, b)
	open := func(raw []byte) []Payload {
		payloads, _ := b.Open(time.Minute, time.Minute, raw)
		return payloads
	}
	member, _ := startPacket(t, 3, &Packet{})
	member.id, member.counter = a.id, 100_000
	if got := open(member.SealUnsigned([]byte("forged"))); len(got) != 1 || !got[0].Unsigned || open(member.Seal([]byte("forged"))) != nil {
		t.Error("a member's frame counts as signed by another")
	}
	old := a.SealUnsigned([]byte("old"))
	a.counter += 64
	for _, frame := range [][]byte{a.SealUnsigned([]byte("one")), a.Seal([]byte("two"))} {
		for i := range frame {
			changed := bytes.Clone(frame)
			if changed[i] ^= 1; open(changed) != nil || open(frame[:i]) != nil {
				t.Fatalf("byte %d can be changed or cut", i)
			}
		}
		if open(frame) == nil || open(frame) != nil {
			t.Error("a frame must open once, whatever counter was forged before")
		}
	}
	if open(old) != nil {
		t.Error("a frame from long before the last signed one opens")
	}
}

func TestARecurringNameAndCounterBringAnotherKeystream(t *testing.T) {
	a, _ := startPacket(t, 1, &Packet{})
	text := make([]byte, 64)
	first := a.SealUnsigned(text)
	a.counter, text[63] = a.counter-1, 1
	second := a.SealUnsigned(text)
	if bytes.Equal(first[PacketOverhead:][:16], second[PacketOverhead:][:16]) || bytes.Equal(first[packetMAC:PacketOverhead], second[packetMAC:PacketOverhead]) {
		t.Errorf("%x and %x", first, second)
	}
}

func TestOnlyTheLostFragmentOfAGrantIsRepeated(t *testing.T) {
	a, giver := startPacket(t, 1, &Packet{})
	b, taker := startPacket(t, 2, &Packet{})
	talk(t, a, b)
	giver.keys = append([][]byte{bytes.Repeat([]byte{1}, 250)}, giver.keys...)
	fragments := 0
	for now := time.Minute; now < 2*time.Minute; now += 100 * time.Millisecond {
		frames, _, err := a.Poll(now)
		if err != nil {
			t.Fatal(err)
		}
		for _, raw := range frames {
			if f, _ := decryptPacket(a.keys, raw); f.kind == kindGrant {
				if fragments++; fragments == 2 {
					continue
				}
			}
			b.Open(now, now, raw)
		}
		flush(t, now, b, a)
	}
	if len(taker.keys) != 2 || fragments != 4 {
		t.Errorf("%d secrets after %d fragments, want 2 after 3 and a repetition", len(taker.keys), fragments)
	}
}

func TestPartOfAnOutdatedGrantDoesNotBlockTheNewOne(t *testing.T) {
	a, giver := startPacket(t, 1, &Packet{})
	b, taker := startPacket(t, 2, &Packet{})
	talk(t, a, b)
	giver.keys = append([][]byte{bytes.Repeat([]byte{1}, 32)}, giver.keys...)
	outdated := fragments(make([]byte, 400), 100)
	for _, f := range outdated[:len(outdated)-1] {
		b.sessions[a.Name()].message.add(f)
	}
	lost := false
	for now := time.Minute; now < 2*time.Minute; now += 100 * time.Millisecond {
		frames, _, err := a.Poll(now)
		if err != nil {
			t.Fatal(err)
		}
		for _, raw := range frames {
			if f, _ := decryptPacket(a.keys, raw); f.kind == kindGrant && !lost {
				lost = true // the first answer is whole, whatever was requested
				break
			}
			b.Open(now, now, raw)
		}
		flush(t, now, b, a)
	}
	if !lost || len(taker.keys) != 2 {
		t.Errorf("first grant lost: %v; %d secrets, want 2", lost, len(taker.keys))
	}
}

func FuzzOpenPacket(f *testing.F) {
	for k := range kindChain + 1 {
		f.Add(uint8(k), append([]byte{1, 2, 0, 1}, make([]byte, 80)...))
	}
	f.Add(uint8(kindChain), []byte{1, 2, 0, 2, 'x'}) // part of a chain that is longer than the real one
	f.Fuzz(func(t *testing.T, k uint8, body []byte) {
		a, _ := startPacket(t, 1, &Packet{})
		b, _ := startPacket(t, 2, &Packet{State: withCheck(body)})
		flush(t, time.Second, a, b)
		opens(b, body)
		opens(b, a.seal(a.keys[0], kind(k&7), body))
		if talk(t, a, b); !opens(b, a.SealUnsigned([]byte("text"))) {
			t.Error("the sender is shut out")
		}
	})
}
