package floor

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

var epoch = time.Unix(0, 0)

func TestOnlyAHigherPrecedenceTakesTheFloor(t *testing.T) {
	var f Floor[int]
	f.Hear(epoch, 1, Claim{ID{9}, 1})
	for precedence, want := range []bool{false, false, true} {
		if got := f.Ask(epoch, Claim{ID{1}, uint8(precedence)}); got != want {
			t.Errorf("precedence %d against 1: given %v", precedence, got)
		}
	}
}

func TestASilentHolderLosesTheFloor(t *testing.T) {
	var f Floor[int]
	f.Hear(epoch, 1, Claim{ID: ID{1}})
	f.Ended(1, ID{7}) // of an earlier turn
	if f.Ask(epoch.Add(Lease-1), Claim{ID: ID{2}}) || !f.Ask(epoch.Add(Lease), Claim{ID: ID{2}}) {
		t.Error("the floor is not free exactly when the lease ends")
	}
}

// A world is nodes whose speakers give a sign of life at each step, over links that
// lose, delay and split.
type world struct {
	*rand.Rand
	now    time.Time
	floors [5]Floor[int]
	side   [5]int
	air    []sign
}

type sign struct {
	due      time.Time
	from, to int
	claim    Claim
}

const step = 100 * time.Millisecond

func (w *world) step() {
	w.now = w.now.Add(step)
	for from, f := range w.floors {
		for to := range w.floors {
			if f.own != nil && to != from && w.IntN(100) >= 20 {
				w.air = append(w.air, sign{w.now.Add(time.Duration(w.IntN(4)) * step), from, to, *f.own})
			}
		}
	}
	w.air = slices.DeleteFunc(w.air, func(s sign) bool {
		due := !s.due.After(w.now)
		if due && w.side[s.from] == w.side[s.to] {
			w.floors[s.to].Hear(w.now, s.from, s.claim)
		}
		return due
	})
}

func (w *world) run(d time.Duration) {
	for range d / step {
		w.step()
	}
}

func (w *world) ask(node int) bool {
	c := Claim{Precedence: uint8(w.IntN(4))}
	binary.BigEndian.PutUint64(c.ID[:], w.Uint64())
	return w.floors[node].Ask(w.now, c)
}

func (w *world) speakers(side int) (list []Claim) {
	for i, f := range w.floors {
		if f.own != nil && w.side[i] == side {
			list = append(list, *f.own)
		}
	}
	return list
}

func TestEachSideHasOneSpeakerAndTheBestStaysWhenTheyMeet(t *testing.T) {
	for seed := range uint64(300) {
		w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), now: epoch}
		for range 100 {
			switch node := w.IntN(5); w.IntN(6) {
			case 0, 1:
				w.ask(node)
			case 2:
				w.floors[node].Release()
			case 3:
				w.side[node] = w.IntN(2)
			}
			w.step()
		}
		w.run(2 * Lease)
		var all []Claim
		for side := range 2 {
			if node := slices.Index(w.side[:], side); node >= 0 && w.speakers(side) == nil && !w.ask(node) {
				t.Fatalf("seed %d: nobody speaks on side %d, and its floor is not free", seed, side)
			}
			if n := len(w.speakers(side)); n > 1 {
				t.Fatalf("seed %d: %d speak on side %d", seed, n, side)
			}
			all = append(all, w.speakers(side)...)
		}
		best := all[0]
		if last := all[len(all)-1]; last.Beats(best) {
			best = last
		}
		w.side = [5]int{}
		w.run(2 * Lease)
		if got := w.speakers(0); len(got) != 1 || got[0] != best {
			t.Fatalf("seed %d: of %v remain %v", seed, all, got)
		}
		for i := range w.floors {
			if got, _ := w.floors[i].Holder(w.now); got != best {
				t.Fatalf("seed %d: node %d takes %v for the holder, not %v", seed, i, got, best)
			}
		}
	}
}
