package broadcast

import (
	"testing"
	"time"

	"outrider/mesh/sim/air"
)

const flashSize = 330

func (s *station) writeFlash(size int) Key {
	it := s.w.invent(Key(s.w.rand.Uint64()), Urgent, size)
	it.Own, it.Confirm, s.got[it.Key] = true, true, s.w.now
	it.Awaited, s.w.flashes[it.Key] = true, true
	s.Add(s.w.now, it)
	s.w.after(0, s.poll)
	return it.Key
}

func (s *station) retry(key Key, missing bool) {
	s.Retry(s.w.now, key, missing)
	s.poll()
}

// settledUnit is five stations at 32 kb/s that have met.
func settledUnit(t *testing.T, loss float64, seed uint64) *world {
	w := newWorld(t, radio{nodes: 5, bps: 32000, loss: loss, keying: 10 * time.Millisecond}, seed)
	w.run(time.Minute)
	return w
}

func TestFlashReachesNodesThatHearNoBroadcast(t *testing.T) {
	for name, deaf := range map[string]func(from, to int) bool{
		"one hears nothing":    func(_, to int) bool { return to == 4 },
		"the author is mute":   func(from, _ int) bool { return from == 0 },
		"nobody hears anybody": func(int, int) bool { return true },
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(20) {
				w := settledUnit(t, .05, seed)
				w.deaf = deaf
				w.await(10*time.Second, w.all[0].writeFlash(flashSize))
			}
			w := settledUnit(t, 0, 1)
			w.deaf = deaf
			w.await(10*time.Second, w.all[0].writeFlash(3000))
		})
	}
}

func TestARelayTakesOverWhenThePathToOneNodeFails(t *testing.T) {
	for seed := range uint64(20) {
		w := settledUnit(t, .05, seed)
		w.apart = func(a, b int) bool { return a+b == 4 && a*b == 0 }
		w.await(10*time.Second, w.all[0].writeFlash(flashSize))
	}
}

func TestConfirmedFlashIsNotRepeated(t *testing.T) {
	w := settledUnit(t, 0, 1)
	key := w.all[0].writeFlash(flashSize)
	w.run(time.Second)
	for _, s := range w.all[1:] { // any frame carries the digest
		s.write(Mail, 100)
	}
	for range 10 { // the reader is logged out
		w.run(10 * time.Second)
		w.all[0].retry(key, false)
	}
	if questions, repeats := w.bytes[kindConfirm], len(w.redundant); questions != 0 || repeats != 0 {
		t.Errorf("%d bytes of questions and %d redundant frames, want none", questions, repeats)
	}
}

func TestAttemptsForASilentNodeBackOff(t *testing.T) {
	w := settledUnit(t, 0, 1)
	w.apart = func(from, to int) bool { return to == 4 } // it is heard, and so stays a neighbour
	for range 60 {
		w.all[0].writeFlash(flashSize)
		w.run(30 * time.Second)
	}
	// The pauses between two series are 30 s, 1, 2, 4, 8 and then 10 minutes.
	if got, most := len(w.redundant), 7*repetitions; got == 0 || got > most {
		t.Errorf("%d redundant frames in half an hour, want 1 to %d", got, most)
	}
	if got := w.all[0].Doubted(); len(got) != 1 || got[0] != w.all[4].cfg.Self {
		t.Errorf("doubted = %v, want only %v", got, w.all[4].cfg.Self)
	}
	w.apart = nil
	w.run(2 * time.Minute)
	if got := w.all[0].Doubted(); len(got) != 0 {
		t.Errorf("doubted after its return = %v, want none", got)
	}
}

func TestRetryReachesANodeWhoseContactHasEnded(t *testing.T) {
	w := settledUnit(t, 0, 1)
	w.deaf = func(int, int) bool { return true }
	w.run(5 * time.Minute)
	key := w.all[0].writeFlash(flashSize)
	w.run(4 * time.Second)
	w.all[0].retry(key, true)
	w.await(time.Second, key)
}

func TestRetriesKeepToTheirShare(t *testing.T) {
	w := settledUnit(t, 0, 1)
	s := w.all[0]
	key := s.writeFlash(flashSize)
	const seconds = 600
	for range seconds * 2 {
		s.retry(key, true)
		w.run(time.Second / 2)
	}
	used := 2 * time.Duration(len(w.redundant)) * s.meter.air(flashSize) // by both broadcast methods
	if most := seconds * time.Second * attemptShare / 100; used == 0 || used > most {
		t.Errorf("repetitions took %v, want at most %v", used, most)
	}
}

func TestAttemptsWaitForTheEndOfSilence(t *testing.T) {
	w := settledUnit(t, 0, 1)
	s := w.all[0]
	s.cfg.Gate = func(int, bool) time.Duration { return max(s.silent-w.now, 0) }
	w.deaf = func(_, to int) bool { return to == 4 }
	key := s.writeFlash(flashSize)
	w.run(time.Second)
	s.silent = w.now + 30*time.Second
	s.retry(key, true)
	seq := s.seq
	w.run(29 * time.Second)
	if s.seq != seq {
		t.Errorf("%d frames during silence, want none", s.seq-seq)
	}
	w.await(10*time.Second, key)
}

func TestAPacketRadioSendsFlashWhenTheFasterPathFails(t *testing.T) {
	w := newBand(t, band{nodes: 3, lora: air.LongFast, duty: 1000}, 1)
	w.run(10 * time.Minute)
	cover := func(s *station, on bool) {
		s.Cover(w.now, func(Name) bool { return on })
		s.poll()
	}
	for _, s := range w.all {
		cover(s, true)
	}
	author := w.all[0]
	key := author.writeFlash(textSize)
	w.run(5 * time.Second)
	if cover(author, true); w.bytes[kindBundle] != 0 || !author.Withholds() {
		t.Fatalf("beside a faster path: %d bytes sent, withholds = %v; want 0, true", w.bytes[kindBundle], author.Withholds())
	}
	cover(author, false)
	w.await(5*time.Second, key)
}

func TestFlashIsRepeatedForANodeThatGetsTheNewSecret(t *testing.T) {
	w := newBand(t, band{nodes: 3, lora: air.LongFast, duty: 1000}, 1)
	w.run(30 * time.Minute)
	giver, taker := w.all[0], w.all[2]
	w.apart = func(a, b int) bool { return a == taker.index || b == taker.index }
	keys := []Key{w.all[1].writeFlash(textSize), taker.writeFlash(textSize)}
	w.run(50 * time.Second)
	w.apart = nil
	for _, s := range w.all {
		s.budget.hastened.Charge(w.now, time.Hour) // no beacon helps
		s.beacon = w.now + time.Hour
	}
	giver.Rekeyed(w.now, taker.cfg.Self)
	giver.poll()
	taker.Rekeyed(w.now, giver.cfg.Self)
	own, _ := taker.item(keys[1])
	taker.Reset(w.now, []Item{own}) // the new secret changes all keys
	taker.beacon = w.now + time.Hour
	taker.poll()
	w.await(30*time.Second, keys...)
}

// The hearers still believe in the faster path, and the two messages may collide.
func TestFlashIsRepairedOnAPacketRadioAfterTheFasterPathFails(t *testing.T) {
	for seed := range uint64(30) {
		w := newBand(t, band{nodes: 5, lora: air.LongFast, duty: 1000, deaf: true, loss: .05}, seed)
		w.run(30 * time.Minute)
		for _, s := range w.all {
			s.Cover(w.now, func(Name) bool { return true })
		}
		keys := []Key{w.all[0].writeFlash(textSize), w.all[4].writeFlash(textSize)}
		w.run(5 * time.Second)
		for _, s := range []*station{w.all[0], w.all[4]} {
			s.Cover(w.now, func(Name) bool { return false })
			s.poll()
		}
		w.await(5*time.Minute, keys...)
	}
}

// reunitedUnit is two halves of a unit that have just met, each with a backlog for the other.
func reunitedUnit(t *testing.T, seed uint64) *world {
	w := newWorld(t, radio{nodes: 6, bps: 19200, loss: .1}, seed)
	w.apart = func(a, b int) bool { return a/3 != b/3 }
	for i := range 600 {
		w.all[i%6].write(Mail, 270)
	}
	w.run(10 * time.Minute)
	w.apart = nil
	w.run(20 * time.Second)
	return w
}

func TestFlashPassesABacklog(t *testing.T) {
	for seed := range uint64(3) {
		w := reunitedUnit(t, seed)
		for range 8 {
			took := w.await(10*time.Second, w.all[1].writeFlash(flashSize))
			w.run(10*time.Second - took)
		}
	}
}

func TestAttemptsWaitForTheQueueOfABacklog(t *testing.T) {
	w := settledUnit(t, 0, 1)
	s := w.all[0]
	s.meter.queue = 2 * time.Second
	if got := s.attemptPause(w.now, 1); got >= s.meter.queue {
		t.Errorf("pause while nobody sends = %v, want less than the old queue of %v", got, s.meter.queue)
	}
	for _, class := range []Class{Mail, File} {
		s.near.all[0].busy = [Classes]Time{}
		s.near.all[0].busy[class] = w.now + time.Second
		if got, least := s.attemptPause(w.now, 1), 2*s.meter.queue; got < least {
			t.Errorf("pause behind class %d = %v, want at least %v", class, got, least)
		}
	}
}

// The author's neighbour on Wi-Fi sends the message first, and the node that has left misses it.
func TestACopyFromACoveredNeighbourDoesNotEndTheAuthorsRepetitions(t *testing.T) {
	w := newBand(t, band{nodes: 3, lora: air.ShortFast, duty: 1000}, 1)
	w.run(10 * time.Minute)
	author, beside := w.all[0], w.all[1]
	author.Cover(w.now, func(n Name) bool { return n == beside.cfg.Self })
	key := author.writeFlash(textSize)
	author.onBundle(w.now, author.near.get(beside.cfg.Self), &record{kind: kindBundle, class: Urgent, key: key})
	w.await(2*time.Second, key)
}

func TestFlashBehindABacklogGoesInShortFrames(t *testing.T) {
	w := reunitedUnit(t, 1)
	s := w.all[1]
	s.meter.queue = 2 * time.Second
	s.near.all[0].busy[Mail] = w.now + time.Minute
	first := s.seq
	key := s.writeFlash(flashSize)
	for now := w.now; s.out.find(key) != nil; {
		_, now = s.Poll(now)
	}
	if got := s.seq - first; got != 3 {
		t.Errorf("frames until the last copy = %d, want 3", got)
	}
	for seq := first + 1; seq <= s.seq; seq++ {
		if got := int(s.pacer.sizes[uint8(seq)]); got > 2*flashSize {
			t.Errorf("a frame has %d bytes, want only the message and a digest", got)
		}
	}
}

func TestTheFirstQuestionWaitsForTheAirtimeOfTheReceipts(t *testing.T) {
	for bps, want := range map[int]time.Duration{
		600: 15 * sec, 2400: 13700 * time.Millisecond, 4800: 6900 * time.Millisecond, 9600: 3400 * time.Millisecond, 11200: 3 * sec, 256000: 3 * sec,
	} {
		s := newWorld(t, radio{nodes: 1, bps: bps}, 1).all[0]
		if got := (s.attemptPause(0, 0) - s.timing().window).Round(100 * time.Millisecond); got != want {
			t.Errorf("%d bit/s: the wait is %v and a window, want %v", bps, got, want)
		}
	}
}
