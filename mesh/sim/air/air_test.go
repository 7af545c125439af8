package air

import (
	"reflect"
	"slices"
	"testing"
	"time"
)

func TestAirtimeMatchesPublishedValues(t *testing.T) {
	for _, c := range []struct {
		lora      LoRa
		bytes, ms int
	}{
		{LoRa{7, 125_000, 5, 8}, 20, 57}, {LoRa{9, 125_000, 5, 8}, 200, 1005}, {LoRa{11, 125_000, 5, 8}, 50, 1315},
		{LoRa{11, 250_000, 5, 8}, 230, 1886}, {LoRa{12, 250_000, 5, 8}, 200, 3609}, {LoRa{12, 125_000, 5, 8}, 230, 8200},
	} {
		if got := c.lora.Airtime(c.bytes); got.Round(time.Millisecond) != time.Duration(c.ms)*time.Millisecond {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestNamesAreAcceptedAsAppsSpellThem(t *testing.T) {
	for _, name := range []string{"long-fast", "LongFast", "LONG_FAST"} {
		if l, err := Preset(name); l != LongFast {
			t.Errorf("%s: %v, %v", name, l, err)
		}
	}
	if r, err := FindRegion("EU_868"); Budget(r.DutyPercent) != 6*time.Minute {
		t.Errorf("%+v, %v", r, err)
	}
}

func millisecondPerByte(size int) time.Duration { return time.Duration(size) * time.Millisecond }

// Stations 0 and 1 each send for 100 ms, and station 2 listens.
func TestOverlappingFrames(t *testing.T) {
	hidden := func(dB int) func(int, int) (int, bool) {
		return func(from, to int) (int, bool) { return from * dB, to == 2 }
	}
	listen := func() int { return 1 }
	for name, c := range map[string]struct {
		apart  time.Duration
		window func() int
		level  func(int, int) (int, bool)
		heard  [3][]int
	}{
		"back to back":          {100, nil, nil, [3][]int{{1}, {0}, {0, 1}}},
		"collision":             {99, nil, nil, [3][]int{}},
		"carrier sense":         {50, listen, nil, [3][]int{{1}, {0}, {0, 1}}},
		"within one slot":       {9, listen, nil, [3][]int{}},
		"hidden":                {50, listen, hidden(5), [3][]int{}},
		"capture by the second": {50, listen, hidden(6), [3][]int{2: {1}}},
		"capture by the first":  {50, listen, hidden(-6), [3][]int{2: {0}}},
	} {
		channel := New(Config{Level: c.level})
		var heard [3][]int
		for i := range heard {
			s := channel.Join(Radio{Airtime: millisecondPerByte, Slot: 10 * time.Millisecond, Window: c.window,
				Receive: func(f Frame, _ int) { heard[i] = append(heard[i], f.From) }})
			if i < 2 {
				channel.After(time.Duration(i)*c.apart*time.Millisecond, func() { s.Send(Packet{Size: 100}) })
			}
		}
		if channel.Run(time.Second); !reflect.DeepEqual(heard, c.heard) || len(channel.Frames()) != 2 || (channel.Collisions() == 0) != (len(heard[2]) == 2) {
			t.Errorf("%s: heard %v, %d collisions", name, heard, channel.Collisions())
		}
	}
}

func TestLossFollowsTheSeed(t *testing.T) {
	play := func(seed uint64) (heard []time.Duration) {
		c := New(Config{Seed: seed, Loss: 0.2, ByteLoss: 0.001})
		s := c.Join(Radio{Airtime: millisecondPerByte})
		c.Join(Radio{Receive: func(f Frame, _ int) { heard = append(heard, f.Start) }})
		for range 2000 {
			s.Send(Packet{Size: 200})
		}
		c.Run(time.Hour)
		return heard
	}
	if heard := play(1); len(heard) < 1240 || len(heard) > 1380 || !slices.Equal(heard, play(1)) || slices.Equal(heard, play(2)) {
		t.Errorf("%d frames arrived; want about 1,310, the same ones only for the same seed", len(heard))
	}
}

func TestDutyIsCountedOverASlidingHour(t *testing.T) {
	c := New(Config{})
	s := c.Join(Radio{Airtime: millisecondPerByte})
	for _, minute := range []time.Duration{50, 70, 200} {
		c.After(minute*time.Minute, func() { s.Send(Packet{Size: 36_000}) })
	}
	if c.Run(201 * time.Minute); c.PeakDuty(s.ID) != 2 || s.Used() != 36*time.Second || s.Load() != 60 {
		t.Errorf("peak %v %%, used %v, load %d %%", c.PeakDuty(s.ID), s.Used(), s.Load())
	}
}
