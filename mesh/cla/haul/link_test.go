package haul_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/cla/clatest"
	"outrider/mesh/cla/haul"
)

func TestLinkConformance(t *testing.T) {
	for name, again := range map[string]uint32{"plain": 0, "hauling": 10} {
		t.Run(name, func(t *testing.T) {
			clatest.TestLink(t, synctest.Test, func(t *testing.T) clatest.Pair {
				x, y, cut := (&air{rate: 50_000_000, delay: ms, loss: 0.05}).pair(t, again)
				return clatest.Pair{A: x, B: y, Cut: cut}
			})
		})
	}
}

// numbered is frame i of a direction.
func numbered(seed uint64, i int) []byte {
	r := rand.New(rand.NewPCG(seed, uint64(i)))
	size := []int{0, 20, 1400, 9000}[r.IntN(4)] + r.IntN(100)
	return append(binary.BigEndian.AppendUint32([]byte{0x47}, uint32(i)), bytes.Repeat([]byte{byte(i)}, size)...)
}

// The lane passes, fails, passes small packets only, and rests. Then the link is closed.
func TestFramesKeepTheirOrderWhateverTheLaneDoes(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const frames = 600
				a := &air{rate: 1_000_000, delay: 10 * ms, loss: 0.1, rand: rand.New(rand.NewPCG(seed, 0))}
				x, y, _ := a.pair(t, 10)
				var weather, talk, back sync.WaitGroup
				weather.Go(func() {
					r := rand.New(rand.NewPCG(seed, 9))
					for range 30 {
						time.Sleep(time.Duration(r.IntN(15_000)) * ms)
						a.change(func() { a.loss, a.most = []float64{0, 0.1, 0.3, 1}[r.IntN(4)], []int{0, 0, 0, 500}[r.IntN(4)] })
					}
				})
				hauled := 0
				send := func(l *haul.Link, seed uint64, n int) {
					for i := range n {
						if err := l.Send(t.Context(), numbered(seed, i)); err != nil {
							t.Errorf("frame %d: %v", i, err)
							return
						}
						if l == x && l.Hauling() {
							hauled++
						}
						if i%100 == 50 {
							time.Sleep(time.Duration(i) * 100 * ms)
						}
					}
				}
				recv := func(l *haul.Link, seed uint64, n int) {
					for i := range n {
						if got, err := l.Recv(t.Context()); err != nil || !bytes.Equal(got, numbered(seed, i)) {
							t.Errorf("frame %d: %d B, %v", i, len(got), err)
							return
						}
					}
				}
				talk.Go(func() { recv(y, seed, frames) })
				back.Go(func() { send(y, seed+100, frames/2) })
				back.Go(func() { recv(x, seed+100, frames/2) })
				send(x, seed, frames)
				back.Wait()
				x.Close()
				talk.Wait()
				weather.Wait()
				if hauled == 0 {
					t.Error("no frame went by the lane")
				}
			})
		})
	}
}

func TestALinkWithoutLossStaysAsItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &air{rate: 256_000}
		x, y, _ := a.pair(t, 1)
		for range 20 {
			_ = x.Send(t.Context(), make([]byte, 8000))
			_, _ = y.Recv(t.Context())
		}
		if a.hear[0] != nil || a.hear[1] != nil {
			t.Error("a lane was opened")
		}
	})
}
