package coresync

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/offline/inflight"
)

// On any line a file takes little longer than its bytes need, and FLASH, sent in
// the middle of it, a moment.
func TestFlowFollowsTheLine(t *testing.T) {
	for _, line := range []struct {
		rate, pieces int
		flash        time.Duration
	}{
		{1_200, 20, 8 * time.Second}, // 9.6 kbit/s: a piece is 7 s
		{8_000, 100, 1200 * time.Millisecond},
		{32_000, 400, time.Second},
		{1_250_000, 5000, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFlowWindow()
			f.setIdleRTT(50 * time.Millisecond)
			var mu sync.Mutex
			busy := time.Now()
			send := func(p *windowSlot) {
				if err := f.acquire(t.Context(), p); err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				if now := time.Now(); busy.Before(now) {
					busy = now
				}
				busy = busy.Add(time.Duration(p.size) * time.Second / time.Duration(line.rate))
				wait := time.Until(busy)
				mu.Unlock()
				time.Sleep(wait + 50*time.Millisecond)
				f.release(p, true)
			}
			began := time.Now()
			ideal := time.Duration(line.pieces) * pieceSize * time.Second / time.Duration(line.rate)
			var all sync.WaitGroup
			for range line.pieces {
				all.Go(func() { send(&windowSlot{bulk: true, size: pieceSize}) })
			}
			time.Sleep(ideal / 2)
			flash := time.Now()
			send(&windowSlot{precedence: bundle.Flash, size: 500})
			if took := time.Since(flash); took > line.flash {
				t.Errorf("%d B/s: FLASH takes %v", line.rate, took)
			}
			all.Wait()
			if took := time.Since(began); took > ideal*12/10+time.Second {
				t.Errorf("%d B/s: %v for what takes %v", line.rate, took, ideal)
			}
			if f.bytesInFlight != 0 || f.itemsInFlight != 0 {
				t.Errorf("%d bytes of %d messages are left", f.bytesInFlight, f.itemsInFlight)
			}
		})
	}
}

// Who waits goes by urgency, files last; who gives up is in nobody's way.
func TestFlowOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFlowWindow()
		first := &windowSlot{size: windowMax}
		if err := f.acquire(t.Context(), first); err != nil {
			t.Fatal(err)
		}
		var went []string
		add := func(name string, urgent bundle.Precedence, bulk bool) {
			go func() {
				p := &windowSlot{precedence: urgent, bulk: bulk, size: windowMax}
				if f.acquire(t.Context(), p) == nil {
					went = append(went, name)
					time.Sleep(time.Second)
					f.release(p, false)
				}
			}()
			synctest.Wait()
		}
		add("piece", bundle.Routine, true)
		add("text", bundle.Routine, false)
		add("text 2", bundle.Routine, false)
		add("immediate", bundle.Immediate, false)
		add("flash", bundle.Flash, false)
		f.release(first, false)
		time.Sleep(time.Minute)
		synctest.Wait()
		want := []string{"flash", "immediate", "text", "text 2", "piece"}
		for i, name := range want {
			if i >= len(went) || went[i] != name {
				t.Fatalf("went %v, want %v", went, want)
			}
		}
	})
}

// A node that comes back starts an epoch with everybody it writes to. FLASH does not
// stand behind all that.
func TestFlashPassesStartsOfEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFlowWindow()
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		for range 500 {
			all.Go(func() { _ = f.acquire(ctx, &windowSlot{precedence: bundle.Flash, mustWait: true, size: 2000}) })
		}
		synctest.Wait()
		if f.bytesInFlight == 0 || f.bytesInFlight > inflight.Step {
			t.Errorf("%d bytes are under way", f.bytesInFlight)
		}
		cancelled, end := context.WithCancel(ctx)
		end()
		if err := f.acquire(cancelled, &windowSlot{precedence: bundle.Flash, size: 500}); err != nil {
			t.Error("FLASH waits")
		}
		cancel()
		all.Wait()
	})
}

// A backhaul fails over to a satellite, and the connection survives.
func TestFlowFollowsALongerPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 700 * time.Millisecond
		f := newFlowWindow()
		f.setIdleRTT(10 * time.Millisecond)
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() {
				for ctx.Err() == nil {
					if p := (&windowSlot{bulk: true, size: pieceSize}); f.acquire(ctx, p) == nil {
						time.Sleep(roundTrip)
						f.release(p, true)
					}
				}
			})
		}
		time.Sleep(inflight.DrainEvery)
		measureIdle(ctx, func() (time.Duration, error) {
			if f.itemsInFlight != 1 {
				t.Errorf("%d messages are in flight with the ping, want none", f.itemsInFlight-1)
			}
			return roundTrip, nil
		}, f)
		time.Sleep(20 * roundTrip)
		if got, want := f.size(), 100*pieceSize; got < want {
			t.Errorf("window = %d, want at least %d", got, want)
		}
		cancel()
		all.Wait()
	})
}

// keepFull sends pieces that are answered after a fixed time, until the test ends.
func keepFull(t *testing.T, f *flowWindow, precedence bundle.Precedence, answerTime time.Duration) {
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for range 100 {
		all.Go(func() {
			for t.Context().Err() == nil {
				if p := (&windowSlot{precedence: precedence, size: pieceSize}); f.acquire(t.Context(), p) == nil {
					time.Sleep(answerTime)
					f.release(p, true)
				}
			}
		})
	}
}

func TestFlowGrowsWithASlowCoreOnALAN(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFlowWindow()
		f.setIdleRTT(time.Millisecond)
		keepFull(t, f, bundle.Routine, 600*time.Millisecond)
		time.Sleep(15 * time.Second)
		synctest.Wait() // a round of answers arrives at this very moment
		if got, want := f.size(), 100*pieceSize; got < want {
			t.Errorf("window = %d, want at least %d", got, want)
		}
	})
}

func TestBothWindowsDrainBesideABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 700 * time.Millisecond
		down, up := newFlowWindow(), newFlowWindow()
		keepFull(t, down, bundle.Routine, roundTrip)
		keepFull(t, up, bundle.Priority, roundTrip)
		time.Sleep(inflight.DrainEvery)
		began, pinged := time.Now(), false
		measureIdle(t.Context(), func() (time.Duration, error) {
			pinged = true
			if got := down.itemsInFlight + up.itemsInFlight - 2; got != 0 {
				t.Errorf("%d messages are in flight with the ping, want none", got)
			}
			return roundTrip, nil
		}, down, up)
		if took := time.Since(began); !pinged || took > 2*roundTrip {
			t.Errorf("pinged = %v after %v, want true within %v", pinged, took, 2*roundTrip)
		}
	})
}

func TestDrainGivesUpOnALostAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down, up := newFlowWindow(), newFlowWindow()
		if err := up.acquire(t.Context(), &windowSlot{size: 100}); err != nil {
			t.Fatal(err)
		}
		go measureIdle(t.Context(), func() (time.Duration, error) {
			t.Error("it pings beside a message in flight")
			return 0, nil
		}, down, up)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 2*minDrainTime)
		defer cancel()
		var all sync.WaitGroup
		for name, f := range map[string]*flowWindow{"download": down, "upload": up} {
			all.Go(func() {
				if err := f.acquire(ctx, &windowSlot{size: 100}); err != nil {
					t.Errorf("%s behind the drain: %v", name, err)
				}
			})
		}
		all.Wait()
	})
}
