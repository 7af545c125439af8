package hop

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/hex"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

// A bench is all around one hop, and notes what it does.
type bench struct {
	*Hop
	link, lane, messages, frames [][]byte
}

type (
	benchSide struct{ *bench }
	benchLane struct{ *bench }
	benchUser struct{ *bench }
)

func (benchSide) Peer() identity.NodeID { return identity.NodeID{} }
func (benchSide) Info() cla.Info        { return cla.Info{Class: cla.LAN, RateBps: 100e6} }
func (benchSide) Yield(int)             {}
func (b benchSide) Send(p []byte) bool  { b.link = append(b.link, slices.Clone(p)); return true }

func (benchLane) Here() (port, index uint16) { return 7412, 0x0102 }
func (benchLane) Close()                     {}
func (benchLane) There(_, _ uint16)          {}
func (b benchLane) Send(p []byte)            { b.lane = append(b.lane, slices.Clone(p)) }

func (b benchUser) OpenLane() datagram.Lane  { return benchLane(b) }
func (b benchUser) Message(_ Time, m []byte) { b.messages = append(b.messages, m) }
func (b benchUser) Frame(_ Time, _ uint64, _ uint16, data []byte) {
	b.frames = append(b.frames, data)
}

const start = time.Hour

var theirKey = bytes.Repeat([]byte{7}, datagram.KeySize)

func unhex(s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

// greeted returns a hop that has got a HELLO and answered it, and the key that it has told.
func greeted() (*bench, []byte) {
	b := &bench{}
	b.Hop = New(start, benchSide{b}, benchUser{b})
	b.Packet(start, append(unhex("01 06 1cf4 0009"), theirKey...))
	b.Tick(start)
	return b, b.link[0][len(b.link[0])-datagram.KeySize:]
}

func gcm(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(key)
	aead, _ := cipher.NewGCMWithTagSize(block, 12)
	return aead
}

func sealed(key []byte, number byte, items []byte) []byte {
	room := make([]byte, 0, len(items)+64) // see slack in package datagram
	return gcm(key).Seal(append(room, 0, number), []byte{11: number}, items, nil)
}

func TestPacketsAreAsTheFormatSays(t *testing.T) {
	b, key := greeted()
	opened := func(i int) string {
		d := b.lane[i]
		items, err := gcm(theirKey).Open(nil, []byte{11: d[1]}, d[2:], nil)
		if err != nil {
			t.Fatal(err)
		}
		return hex.EncodeToString(items)
	}
	if got, want := b.link[0][:len(b.link[0])-datagram.KeySize], unhex("01 02 0001 00 0001 06 1cf4 0102"); !bytes.Equal(got, want) {
		t.Errorf("ACK and HELLO: %x", got)
	}
	if opened(0) != "07" || opened(1) != "0001"+strings.Repeat("00", thinProbe) {
		t.Errorf("HOLD and PROBE: %s, %s", opened(0), opened(1))
	}
	// ACK of the probe and its GAP of 10 ms; the second CHUNK; a frame with label 8.
	b.Datagram(start+time.Second, sealed(key, 2, unhex("02 0003 00 0008  05 01 904e  04 0001 02 6263  08 1234 766f696365")))
	b.Tick(start + time.Second)
	if got := opened(2); got != "020002000003"+"03000001"+"07" { // the rate is low, and measured again
		t.Errorf("ACK, GOT and HOLD: %s", got)
	}
	b.Datagram(start+time.Second, sealed(key, 3, unhex("04 0000 02 0361")))
	if len(b.messages) != 1 || string(b.messages[0]) != "abc" || len(b.frames) != 1 || string(b.frames[0]) != "voice" {
		t.Errorf("messages %q, frames %q", b.messages, b.frames)
	}
}

func TestDatagramsAreNeitherReadNorForgedNorRepeated(t *testing.T) {
	b, key := greeted()
	good := sealed(key, 5, unhex("08 0001 61"))
	for i := range good {
		bad := slices.Clone(good)
		if bad[i] ^= 1; b.Datagram(start, bad) || b.Datagram(start, good[:i]) {
			t.Fatalf("taken although byte %d is changed or missing", i)
		}
	}
	if b.Datagram(start, b.lane[0]) || b.Datagram(start, sealed(theirKey, 6, unhex("08 0001 61"))) {
		t.Error("a datagram of the other direction is taken")
	}
	if !b.Datagram(start, good) || b.Datagram(start, good) || len(b.frames) != 1 {
		t.Errorf("%d frames of one datagram", len(b.frames))
	}
	b.path = byLane
	b.Frame(start, Claim{Wait: time.Second}, FirstLabel, 1, []byte("northern track"))
	if last := b.lane[len(b.lane)-1]; len(last) < 14+datagram.SealOverhead || bytes.Contains(last, []byte("northern")) {
		t.Errorf("datagram %q", last)
	}
	if _, other := greeted(); bytes.Equal(other, key) {
		t.Error("two links have one key")
	}
}

func TestAFloodIsSkipped(t *testing.T) {
	b, _ := greeted()
	for range 3 * packetRate {
		b.Packet(start, unhex("02 08 0001 61"))
	}
	if len(b.frames) > packetRate+1 {
		t.Errorf("%d frames in no time", len(b.frames))
	}
	b, _ = greeted()
	for i := range 100 { // of empty messages
		b.Packet(start, append([]byte{2, itemChunk, 0, byte(i), 0xe8, 0x07}, make([]byte, 1000)...))
	}
	if len(b.messages) == 0 || len(b.messages) > messageRate/messageCost+1000 {
		t.Errorf("%d messages in no time", len(b.messages))
	}
	for !b.Broken() { // and it takes none of ours
		b.Post(make([]byte, MaxMessage))
	}
	if _, queued := b.Backlog(); queued > maxQueued+2*MaxMessage {
		t.Errorf("%d B wait", queued)
	}
}

// Whatever comes, a hop does not ask to be called again at once.
func FuzzPackets(f *testing.F) {
	f.Add(unhex("02 0003 00 0008 05 01 904e"), unhex("04 0000 02 0161 03 0001 05"), unhex("01 00 07 0000"), uint16(100))
	f.Add(unhex("08 0001 61"), unhex("04 0000 03 ffffff"), unhex("02 0004 ff03 ffff"), uint16(3000))
	f.Fuzz(func(t *testing.T, one, two, three []byte, pause uint16) {
		b, key := greeted()
		b.Post([]byte("a message"))
		now := start
		for i, items := range [][]byte{one, two, three, one, two, three} {
			if now += Time(pause) * time.Millisecond; i%2 == 0 {
				b.Datagram(now, sealed(key, byte(i+2), items))
			} else {
				b.Packet(now, append([]byte{byte(i + 2)}, items...))
			}
			b.Datagram(now, items)
			b.Packet(now, items)
			b.Frame(now, Claim{Wait: time.Second, Video: true}, FirstLabel, 0, []byte{1})
			if next := b.Tick(now); next <= now || b.Rate() < leastRate || b.RTT() < 0 {
				t.Fatalf("next call in %v; rate %d, round trip %v", next-now, b.Rate(), b.RTT())
			}
		}
	})
}
