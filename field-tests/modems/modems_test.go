package modems

import (
	"bytes"
	"encoding/hex"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/sim/air"
)

// exchange writes to a new connection, and returns what the device says within a time.
func exchange(t *testing.T, d *Device, wait time.Duration, input ...[]byte) []byte {
	port, err := d.Open(t.Context())
	if err != nil {
		t.Error(err)
		return nil
	}
	time.AfterFunc(wait, func() { port.Close() })
	if _, err := port.Write(bytes.Join(input, nil)); err != nil {
		t.Error(err)
	}
	output, _ := io.ReadAll(port) // ends with the closing
	return output
}

func unhex(s string) []byte {
	b, _ := hex.DecodeString(s)
	return b
}

// These were encoded by protoc from the official definitions.
var (
	wantConfig     = unhex("94c300051884868808")
	configComplete = unhex("94c300053884868808")
	hostPacket     = unhex("94c3001b0a1915ffffffff180122090880021204deadbeef35785634124803")
	packetQueued   = unhex("94c3000c5a0a100f181020f8acd19101")
	packetHeard    = unhex("94c3003412320d4433221115ffffffff1801220b0880021204deadbeef48003578563412450000c840480360dbffffffffffffffff017803")
)

func TestMeshtasticSpeaksTheOfficialEncoding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAir(t, air.Config{Level: func(int, int) (int, bool) { return 63, true }})
		sender, receiver := a.Meshtastic(MeshtasticConfig{}), a.Meshtastic(MeshtasticConfig{})
		heard := make(chan []byte)
		go func() { heard <- exchange(t, receiver, 5*time.Second, wantConfig) }()
		said := exchange(t, sender, 5*time.Second, wantConfig, hostPacket, hostPacket)
		if !bytes.Contains(said, configComplete) || bytes.Count(said, packetQueued[9:]) != 1 || !bytes.Contains(said, packetQueued) {
			t.Errorf("the sender said %x", said)
		}
		want := bytes.Replace(packetHeard, unhex("0000c840"), unhex("00007c42"), 1) // an SNR of 63 instead of 6.25
		if got := <-heard; !bytes.Contains(got, want) {
			t.Errorf("the receiver said %x", got)
		}
	})
}

func TestDevicesPunishACarelessHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAir(t, air.Config{})
		packets := [][]byte{wantConfig}
		for id := range uint32(21) {
			payload := strings.Repeat("x", 231+bit(id == 0))
			packets = append(packets, streamFrame(pb{1: pb{2: broadcast, 4: pb{1: 256, 2: payload}, 6: id + 1}}))
		}
		m := a.Meshtastic(MeshtasticConfig{})
		said := exchange(t, m, time.Minute, packets...)
		if !bytes.Contains(said, pb{1: 5, 2: pb{3: tooLarge}, 6: uint32(1)}.encode()) || m.Overflows() != 4 || len(a.Frames()) != 16 {
			t.Errorf("Meshtastic: %d frames, %d overflows", len(a.Frames()), m.Overflows())
		}
		r := a.RNode()
		settings := unhex("c0020001e848c0c00408c0c00505c0c00601c0")
		said = exchange(t, r, time.Minute, settings, bytes.Repeat(kissFrame(0, make([]byte, 100)...), 6))
		if frames := a.Frames()[16:]; !bytes.Equal(said, settings) || len(frames) != 5 || len(frames[4].Data) != 50 {
			t.Errorf("RNode: %d frames, and it said %x", len(frames), said)
		}
	})
}
