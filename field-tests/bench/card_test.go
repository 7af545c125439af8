package bench

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/field-tests/scenario"
)

// A cardNode is a node with one logged-in user.
type cardNode struct {
	*scenario.Box
	rig        *scenario.Rig
	node, user string // IDs
}

// newCardUnit starts nodes of one network. With slow, strace logs each sync and delays it by 20 ms,
// as a cheap SD card would.
func newCardUnit(b *testing.B, size int, slow bool) (unit []cardNode) {
	const calls = "fsync,fdatasync,msync"
	rig := scenario.NewRigIn(b, Dir(b))
	for i := range size {
		n := cardNode{Box: rig.Blank(fmt.Sprint("user", i), Binary(b), "127.0.0.1"), rig: rig}
		n.node = rig.Prepare(n.Box, "")
		if i == 0 {
			rig.Found(n.Box, "bench", n.Name)
		} else {
			rig.Join(unit[0].Box, n.Box, n.Name)
		}
		unit = append(unit, n)
	}
	for i, n := range unit {
		if slow {
			n.Wrap = []string{"strace", "-f", "--seccomp-bpf", "-o", n.Dir + ".syncs", "-e", "trace=" + calls, "-e", "signal=none", "-e", "inject=" + calls + ":delay_exit=20000"}
		}
		unit[i].user = rig.Start(n.Box, n.Name)
	}
	for _, n := range unit[1:] {
		unit[0].deliver(n)
		n.deliver(unit[0])
	}
	return unit
}

func (n cardNode) deliver(to cardNode) {
	m, err := n.API.Send(n.rig.Step(), to.user, "all quiet")
	n.rig.Must(err)
	n.rig.Await("the receipt", func() (bool, error) {
		now, err := n.API.Message(n.rig.Step(), m.ID)
		return now.State == "delivered", err
	})
}

// sendMany sends texts from 16 clients at once.
func (n cardNode) sendMany(b *testing.B, to cardNode, texts int) {
	var clients errgroup.Group
	clients.SetLimit(16)
	for range texts {
		clients.Go(func() error {
			_, err := n.API.Send(b.Context(), to.user, "one of many")
			return err
		})
	}
	n.rig.Must(clients.Wait())
}

// countShown counts the messages with a text that the node shows from now on.
func (n cardNode) countShown(b *testing.B, from cardNode, text string) *atomic.Int64 {
	var count atomic.Int64
	var listening atomic.Bool
	go n.API.Events(b.Context(), func(e scenario.Event) {
		listening.Store(true)
		if e.Name == "message" && bytes.Contains(e.Data, []byte(text)) {
			count.Add(1)
		}
	})
	n.rig.Await("the event stream", func() (bool, error) {
		from.deliver(n)
		return listening.Load(), nil
	})
	return &count
}

func (n cardNode) syncs() float64 {
	log, err := os.ReadFile(n.Dir + ".syncs")
	n.rig.Must(err)
	return float64(bytes.Count(log, []byte("sync(")))
}

// BenchmarkCardSyncs counts all sync calls for texts that are delivered one at a time.
func BenchmarkCardSyncs(b *testing.B) {
	const texts = 100
	unit := newCardUnit(b, 2, true)
	from, to := unit[0], unit[1]
	for b.Loop() {
		sender, recipient := from.syncs(), to.syncs()
		for range texts {
			from.deliver(to)
		}
		b.ReportMetric((from.syncs()-sender)/texts, "sender-syncs")
		b.ReportMetric((to.syncs()-recipient)/texts, "recipient-syncs")
	}
}

// BenchmarkCardTexts measures the texts a second from 16 clients, until the recipient shows the last.
func BenchmarkCardTexts(b *testing.B) {
	const texts = 800
	unit := newCardUnit(b, 2, true)
	from, to := unit[0], unit[1]
	shown := to.countShown(b, from, "one of many")
	for b.Loop() {
		shown.Store(0)
		begin, syncs := time.Now(), from.syncs()
		from.sendMany(b, to, texts)
		to.rig.Await("all texts", func() (bool, error) { return shown.Load() >= texts, nil })
		b.ReportMetric(texts/time.Since(begin).Seconds(), "texts/s")
		b.ReportMetric((from.syncs()-syncs)/texts, "sender-syncs")
	}
}

// BenchmarkCardFlash measures a FLASH that answers a backlog of 300 texts, whose receipts their
// sender has to record.
func BenchmarkCardFlash(b *testing.B) {
	const backlog = 300
	unit := newCardUnit(b, 2, true)
	from, to, rig := unit[0], unit[1], unit[0].rig
	routine, flash := to.countShown(b, from, "one of many"), from.countShown(b, to, "take cover")
	for b.Loop() {
		routine.Store(0)
		flash.Store(0)
		rig.Must(from.API.SetLink(rig.Step(), to.node, false))
		from.sendMany(b, to, backlog)
		rig.Must(from.API.SetLink(rig.Step(), to.node, true))
		rig.Await("the backlog", func() (bool, error) { return routine.Load() >= backlog, nil })
		begin := time.Now()
		rig.Must(to.API.Do(rig.Step(), "POST", "/v1/messages", map[string]any{"to": from.user, "text": "take cover", "precedence": "flash"}, nil))
		rig.Await("the FLASH", func() (bool, error) { return flash.Load() > 0, nil })
		b.ReportMetric(time.Since(begin).Seconds(), "flash-s")
	}
}

// BenchmarkCardPositions measures what each of eight nodes writes while all move and share their
// positions every 30 s, counted as in BenchmarkDiskWrites. The day is extrapolated from 16 minutes,
// which include a checkpoint of the vault, or from OUTRIDER_BENCH_POSITIONS. Trails grow for 100 minutes.
func BenchmarkCardPositions(b *testing.B) {
	const every = 30 * time.Second
	period, err := time.ParseDuration(os.Getenv("OUTRIDER_BENCH_POSITIONS"))
	if err != nil {
		period = 16 * time.Minute
	}
	unit := newCardUnit(b, 8, false)
	rig := unit[0].rig
	moveFor := func(d time.Duration) {
		for range d / every {
			for _, n := range unit {
				rig.Must(n.API.Do(rig.Step(), "PUT", "/v1/locations/live/position", map[string]any{"lat": 48 + rand.Float64()/1000, "lon": 11 + rand.Float64()/1000}, nil))
				<-time.After(every / time.Duration(len(unit)))
			}
		}
	}
	written := func() (mean float64) {
		for _, n := range unit {
			mean += procNumber(b, n.Pid(), "io", "\nwrite_bytes:") / float64(len(unit))
		}
		return mean
	}
	for _, n := range unit {
		rig.Must(n.API.Do(rig.Step(), "POST", "/v1/locations/live", map[string]any{"in": "everybody", "for_s": 8 * 3600, "every_s": every.Seconds(), "source": "device"}, nil))
	}
	moveFor(3 * every) // keys are exchanged
	for b.Loop() {
		begin, before := time.Now(), written()
		moveFor(period)
		b.ReportMetric((written()-before)/1e6*24/time.Since(begin).Hours(), "MB/day")
	}
}
