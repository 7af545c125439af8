package modem

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"slices"
	"testing"
	"time"
)

func unhex(s string) []byte {
	b, _ := hex.DecodeString(s)
	return b
}

// The Meshtastic vectors were encoded by protoc from the official definitions.
var (
	heardVector = unhex("94c3003412320d4433221115ffffffff1801220b0880021204deadbeef48003578563412450000c840480360dbffffffffffffffff017803")
	queueVector = unhex("94c3000c5a0a100f181020f8acd19101")
	dutyVector  = unhex("94c3001e121c0d443322111544332211220b08051202180935785634123563000000")
)

func TestEncodingVectors(t *testing.T) {
	header, _ := ax25Header("n0call")
	for want, got := range map[string][]byte{
		"94c3001b0a1915ffffffff180122090880021204deadbeef35785634124803": appendStream(nil, meshPacket(everybody, 0x12345678, 1, 3, 0, appData(portFrame, unhex("deadbeef")))),

		"9eaaa8a488a4e09c60868298986103f0": header,
		"c000dbdcdbdddcc0":                 appendKISS(nil, kissData, fend, fesc, tfend),
		"031122023301":                     appendCOBS(nil, unhex("1122003300")),
	} {
		if hex.EncodeToString(got) != want {
			t.Errorf("%x, want %s", got, want)
		}
	}
	if crc := crc16([]byte("123456789")); crc != 0x906E {
		t.Errorf("CRC %x", crc)
	}
}

// settingsOf is the shortest handshake of a Meshtastic device.
func settingsOf(node int) (b []byte) {
	var m message
	b = appendStream(b, m.withBytes(fromMyInfo, m.withUint(nodeNumber, node)))
	b = appendStream(b, m.withBytes(fromChannel, m.withUint(channelIndex, 1).withUint(channelRole, 2).withBytes(channelSettings, m.withBytes(settingsKey, make([]byte, 16)))))
	b = appendStream(b, m.withBytes(fromConfig, m.withBytes(configLoRa, m.withUint(loraBandwidth, 125).withUint(loraSF, 9).withUint(loraRegion, 3).withUint(loraTransmit, 1))))
	return appendStream(b, m.withUint(fromComplete, configWithoutNodes))
}

// fed returns a modem whose driver has read a stream in pieces of that size.
func fed(t *testing.T, kind Kind, stream []byte, piece int) *Modem {
	m, err := New(Config{Kind: kind, Device: "/dev/radio", Region: "eu868"})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	m.driver.start(now)
	for b := range slices.Chunk(stream, piece) {
		if m.driver.input(now, b) != nil {
			break
		}
	}
	return m
}

func TestDecodingVectors(t *testing.T) {
	d := fed(t, Meshtastic, append(settingsOf(1), heardVector...), 1).device
	if len(d.frames) != 1 || !bytes.Equal(d.frames[0], unhex("deadbeef")) || d.snr != 6.25 || d.rssi != -37 || d.preset != "custom" {
		t.Errorf("Meshtastic: %+v", d)
	}
	const (
		foreign    = "c000828282828282e09c60868298986103f06869"
		direct     = "c0009eaaa8a488a4e09c60868298986103f061"
		digipeated = "c0009eaaa8a488a4e09c608682989860ae92888a6240e303f062"
	)
	d = fed(t, KISS, unhex(foreign+direct+digipeated+"c0c00d0ac0"), 3).device // they share their delimiters
	if string(bytes.Join(d.frames, []byte(" "))) != "a b" || d.damaged != 0 {
		t.Errorf("KISS: %+v", d)
	}
}

func TestSerialRejectsEveryFlippedBit(t *testing.T) {
	m := fed(t, Serial, nil, 1)
	m.driver.transmit(time.Now(), packet{data: pattern(40, 250)})
	for bit := range 8 * len(m.device.out) {
		stream := bytes.Clone(m.device.out)
		stream[bit/8] ^= 1 << (bit % 8)
		if d := fed(t, Serial, append(stream, m.device.out...), 7).device; len(d.frames) != 1 || d.damaged == 0 {
			t.Errorf("bit %d: %d frames", bit, len(d.frames))
		}
	}
}

// FuzzDeviceOutput gives each driver any bytes. How they are split must not matter, and
// the modem must stay usable.
func FuzzDeviceOutput(f *testing.F) {
	f.Add(slices.Concat(settingsOf(1), heardVector, queueVector))
	f.Add(slices.Concat(settingsOf(0x11223344), dutyVector, unhex("94c300024001")))
	f.Add(unhex("c00846c00600c0500152c00133d3e608c0020003d090c00311c0040bc00505c00601c02339c00061c00f00c09004c0"))
	f.Add(slices.Concat(appendStream(nil, message{}.withBytes(fromModule, unhex("0a0408015001"))), settingsOf(1)))
	f.Add(append(unhex("c00846c00600c0500152c0"), appendKISS(nil, rnodeReadEEPROM, bytes.Repeat([]byte{eepromOn}, eepromSize)...)...))
	f.Add(unhex("c0009eaaa8a488a4e09c60868298986103f0dbdcc0"))
	f.Add([]byte("\x00\x0c123456789\x6e\x90\x00"))
	f.Fuzz(func(t *testing.T, stream []byte) {
		for _, kind := range Kinds {
			m := fed(t, kind, stream, 1)
			if whole := fed(t, kind, stream, len(stream)+1); !slices.EqualFunc(m.device.frames, whole.device.frames, bytes.Equal) {
				t.Errorf("%s: frames depend on the size of reads", kind)
			}
			now := time.Now().Add(meshtasticAnswer)
			if a, ok := m.driver.(auditor); ok {
				a.audit(now, m.device.findings)
			}
			if next, err := m.driver.tick(now); err == nil && !next.After(now) {
				t.Errorf("%s would spin", kind)
			}
			if _, err := json.Marshal(m.Status()); err != nil || m.Link().RateBps == 0 || m.duty() > 10 {
				t.Errorf("%s: %v, %+v", kind, err, m.Status())
			}
		}
	})
}

// FuzzFrameAfterNoise checks that no noise costs the frame behind it.
func FuzzFrameAfterNoise(f *testing.F) {
	f.Add([]byte{fend, 0, fesc}, pattern(256, 1))
	f.Add(bytes.Repeat([]byte{1}, 2*maxEncoded), bytes.Repeat([]byte{fend}, maxFrame))
	f.Fuzz(func(t *testing.T, noise, frame []byte) {
		if len(frame) == 0 || len(frame) > maxFrame {
			return
		}
		for _, kind := range []Kind{KISS, Serial} {
			sender := fed(t, kind, nil, 1)
			sender.driver.transmit(time.Now(), packet{data: frame})
			got := fed(t, kind, slices.Concat(noise, sender.device.out), 64).device.frames
			if len(got) == 0 || !bytes.Equal(got[len(got)-1], frame) {
				t.Errorf("%s: got %x", kind, got)
			}
		}
	})
}
