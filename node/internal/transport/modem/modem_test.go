package modem

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"outrider/field-tests/modems"
)

func TestFramesArriveOnceInTheComputedAirtime(t *testing.T) {
	eachPair(t, func(t *testing.T, channel *modems.Air, a, b *station) {
		link := a.Link()
		for i, size := range []int{1, 130, link.FrameSize} {
			mustCarry(t, a, b, pattern(size, 100*i))
			f := channel.Frames()[i]
			if took, computed := f.End-f.Start, a.Airtime(size); computed < took || computed > took*11/10 {
				t.Errorf("%d bytes took %v, computed %v", size, took, computed)
			}
			if size == 130 && f.Size != size+link.Overhead {
				t.Errorf("%d bytes on the air, with an overhead of %d", f.Size, link.Overhead)
			}
		}
		if a.Send(pattern(link.FrameSize+1, 0)) == nil || a.Send(nil) == nil {
			t.Error("a frame of an impossible size was accepted")
		}
		pass(time.Hour) // devices forget a host that says nothing
		mustCarry(t, a, b, []byte("later"))
		if s := b.Status(); s.Received != 4 || s.Damaged+s.Reopened+a.Status().Received != 0 || len(s.Warnings)+len(b.serious()) != 0 {
			t.Errorf("%+v", s)
		}
	})
}

func TestRecoveryFromFaults(t *testing.T) {
	eachPair(t, func(t *testing.T, _ *modems.Air, a, b *station) {
		works := func(after string) {
			t.Helper()
			mustCarry(t, a, b, []byte(after))
			mustCarry(t, b, a, []byte(after))
		}
		b.end.Unplug()
		pass(time.Hour)
		b.mustReport("missing")
		if _, hold := b.Wait(10, true); hold != HoldDown || b.Send([]byte("x")) == nil {
			t.Errorf("an unplugged radio takes frames: %q", hold)
		}
		b.end.Plug()
		pass(10 * time.Second)
		works("unplugging")

		b.end.Reboot()
		pass(70 * time.Second)
		works("a reset in mid-frame")

		garbage := make([]byte, 20_000)
		rand.NewChaCha8([32]byte{}).Read(garbage)
		b.end.Garble(append(garbage, "\x94\xc3\xff\xff\x94\xc3\x01\xff"...))
		pass(10 * time.Second)
		works("garbage")
		if s := b.Status(); s.Damaged == 0 || s.Problem != nil {
			t.Errorf("%+v", s)
		}
	})
}

func TestABurstDoesNotOverflowTheDevice(t *testing.T) {
	eachPair(t, func(t *testing.T, channel *modems.Air, a, b *station) {
		if kind := a.config.Kind; kind == Meshtastic || kind == RNode { // the others cannot report a full queue
			channel.Jam(2 * time.Minute)
			pass(time.Second)
		}
		sent := 0
		for ; a.Send(pattern(200, sent)) == nil; sent++ {
		}
		if _, hold := a.Wait(1, false); hold != HoldBusy || sent < maxQueued || sent > maxQueued+2 {
			t.Errorf("took %d frames, then said %q", sent, hold)
		}
		sent += a.saturate(150*time.Second, false)
		pass(time.Minute)
		if got := b.Status().Received; got != uint64(sent) || a.end.Overflows() != 0 {
			t.Errorf("%d of %d frames arrived, %d overflowed", got, sent, a.end.Overflows())
		}
	})
}

func TestAFloodingStationLeavesRoom(t *testing.T) {
	eachPair(t, func(t *testing.T, _ *modems.Air, a, b *station) {
		flood := make(chan int)
		go func() { flood <- a.saturate(20*time.Minute, true) }()
		sent := b.saturate(20*time.Minute, true)
		flooded := <-flood
		pass(time.Minute)
		if got := int(a.Status().Received); got < sent/2 || sent < flooded/3 {
			t.Errorf("%d of %d frames arrived beside %d others", got, sent, flooded)
		}
	})
}

func TestDutyCycleHoldsForADayOfPowerCuts(t *testing.T) {
	for _, kind := range Kinds {
		onAir(t, func(t *testing.T, channel *modems.Air) {
			d, c := newDevice(channel, kind), Config{Kind: kind, DutyPercent: 1}
			for range 36 {
				s := attach(t, d, c)
				if s.saturate(40*time.Minute, true); len(recorded(s, &s.states)) > 0 {
					c.State = s.saved() // without what stopping saves
				}
				s.stop()
			}
			var total time.Duration
			for _, f := range channel.Frames() {
				total += f.End - f.Start
			}
			if peak := channel.PeakDuty(d.Station); peak > 1 || total < 24*25*time.Second {
				t.Errorf("%s: %.2f %% in the busiest hour, %v in all", kind, peak, total)
			}
		})
	}
}

func TestUrgentFramesHaveAReserve(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		s := attach(t, channel.RNode(), Config{Kind: RNode, Region: "eu868-g1", DutyPercent: 50})
		s.saturate(10*time.Minute, false)
		if wait, hold := s.Wait(200, false); hold != HoldDuty || wait < 50*time.Minute || s.Status().Budget != 36*time.Second {
			t.Errorf("wait %v for %q: %+v", wait, hold, s.Status())
		}
		if n := s.saturate(time.Minute, true); n != 2 || s.Send(pattern(200, 0)) == nil {
			t.Errorf("%d urgent frames were sent, or more accepted", n)
		}
		state := s.saved()
		state.At = state.At.AddDate(50, 0, 0)
		if a := restoreAccount(time.Now(), state); a.used(time.Now()) < s.Status().Used || a.used(time.Now().Add(63*time.Minute)) != 0 {
			t.Error("after the clock went back, the account must last one more hour")
		}
	})
}

func TestAFullDiskDoesNotStopTheRadio(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		a := attach(t, channel.RNode(), Config{Kind: RNode, Save: func(State) error { return errors.New("disk full") }})
		mustCarry(t, a, attach(t, channel.RNode(), Config{Kind: RNode}), []byte("x"))
		a.mustReport("unsaved")
	})
}

func TestSilenceSendsNothingAndStillHears(t *testing.T) {
	eachPair(t, func(t *testing.T, channel *modems.Air, a, b *station) {
		for i := range 10 {
			a.send(pattern(200, i))
		}
		pass(0)
		if a.SetSilent(true); a.Status().Quiet {
			t.Error("quiet with a frame in the device")
		}
		pass(3 * time.Second)
		before := len(transmissions(channel, a))
		if _, hold := a.Wait(1, true); hold != HoldSilent || a.Send([]byte("x")) == nil || !a.Status().Quiet || before > 1 {
			t.Errorf("%q after %d frames: %+v", hold, before, a.Status())
		}
		a.end.Reboot()
		pass(time.Hour)
		mustCarry(t, b, a, []byte("heard"))
		if n := len(transmissions(channel, a)) - before; n != 0 {
			t.Errorf("%d frames in silence", n)
		}
		a.SetSilent(false)
		pass(time.Second)
		mustCarry(t, a, b, []byte("back"))
	})
}
