package packetradio

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/modems"
	"outrider/mesh"
	"outrider/mesh/sim/air"
	"outrider/node/api/wire"
)

func TestADisclosingRadioWarnsUsersAndSendsUrgentFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, channel := deps(t), modems.NewAir(t, air.Config{})
		device := channel.Meshtastic(modems.MeshtasticConfig{Factory: true})
		d.Open = func(ctx context.Context, _ string) (io.ReadWriteCloser, error) { return device.Open(ctx) }
		d.Serve = func(_ context.Context, c mesh.ChannelConfig) error { return c.Packet.SendUrgent([]byte("flash")) }
		s := Open(d)
		add(t, s, wire.RadioSettings{Kind: "meshtastic", Device: "/dev/radio"})
		runFor(s, 90*time.Second)
		if !channel.Contains([]byte("flash")) || !channel.Contains([]byte{11 << 3, 127}) {
			t.Errorf("transmitted %v, want the frame with priority 127", channel.Frames())
		}
		if got := s.Overview()[0]; got.Warning != "radio_position" || got.Problems != nil || got.Tuning != (wire.RadioTuning{}) {
			t.Errorf("users see %+v, want the warning without settings or frequency", got)
		}
	})
}
