package coresync

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// serviceEnv names the core for which the test program is a mailbox service, so that its cost can be told from the gateways'.
const serviceEnv = "OUTRIDER_TEST_DESK"

func runService(dir string) error {
	d, err := OpenDev(dir)
	if err != nil {
		return err
	}
	service, err := d.service(slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	return service.Run(context.Background(), nil)
}

// cost sums the processor time and the peak memory of processes.
func cost(b *testing.B, procs ...*exec.Cmd) (seconds, mb float64) {
	field := func(p *exec.Cmd, file, after string, i int) float64 {
		raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.Process.Pid, file))
		_, rest, ok := strings.Cut(string(raw), after)
		if !ok {
			b.Fatalf("%s has ended", p.Path)
		}
		n, _ := strconv.ParseFloat(strings.Fields(rest)[i], 64)
		return n
	}
	for _, p := range procs {
		seconds += (field(p, "stat", ") ", 11) + field(p, "stat", ") ", 12)) / 100
		mb += field(p, "status", "VmHWM:", 0) / 1000
	}
	return seconds, mb
}

// BenchmarkGateways connects real edges to three servers and one mailbox service. Each
// follows 64 mailboxes and sends a text of 300 B to another every 10 s for a minute. A
// text counts when its purge record is back, and the run ends when the core has deleted all.
func BenchmarkGateways(b *testing.B) {
	for _, n := range []int{10, 100, 1000} {
		b.Run(fmt.Sprint("gateways=", n), func(b *testing.B) { gateways(b, n) })
	}
}

func manyEdges(b *testing.B, n int) (c *ownCore, service *exec.Cmd, edges []Config) {
	c = newOwnCore(b)
	conf, err := c.Add("all")
	for i := 0; i < n && err == nil; i++ {
		name := fmt.Sprint("g", i)
		c.state.Nodes[name], err = c.writeSeed(name)
		conf.SeedFile = c.path(name)
		edges = append(edges, conf)
	}
	if err == nil {
		err = c.writeConf()
	}
	if err != nil {
		b.Fatal(err)
	}
	for i := range devServers {
		c.start(i)
	}
	service = exec.CommandContext(b.Context(), os.Args[0])
	service.Env, service.Stderr = append(os.Environ(), serviceEnv+"="+c.dir), os.Stderr
	service.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := service.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = service.Wait() })
	return c, service, edges
}

func gateways(b *testing.B, n int) {
	const mailboxes, texts, every = 64, 6, 10 * time.Second
	c, service, configs := manyEdges(b, n)
	tag := func(gateway, box int) identity.Tag {
		return identity.Tag{1, byte(gateway % n >> 8), byte(gateway % n), byte(box)}
	}
	var edges []*Edge
	var receipts atomic.Int64
	var puts sync.WaitGroup
	b.Cleanup(puts.Wait)
	for i, conf := range configs {
		e, in := running(b, conf), newCollector()
		for box := range mailboxes / 2 {
			in.boxes.Tags, in.boxes.Purges = append(in.boxes.Tags, tag(i, box)), append(in.boxes.Purges, tag(i+box+1, box))
		}
		in.taken = func(p Parcel) {
			if p.Purge != nil {
				receipts.Add(1)
			} else {
				puts.Go(func() { _, _ = e.Put(b.Context(), purgeOf(p.item())) })
			}
		}
		feeding(b, e, "", in)
		edges = append(edges, e)
	}
	totals := func() (t [3]float64) {
		t[0], _ = cost(b, c.procs[:]...)
		t[1], _ = cost(b, service)
		for _, e := range edges {
			t[2] += float64(e.Status().Used)
		}
		return t
	}
	before, sent, bytes := totals(), int64(0), 0.0
	for b.Loop() {
		began := time.Now()
		for k := range n * texts {
			time.Sleep(time.Until(began.Add(every * time.Duration(k) / time.Duration(n))))
			it := withPrecedence(b, tag(k%n+k/n+1, k/n), bundle.Routine)
			puts.Go(func() { _, _ = edges[k%n].Put(b.Context(), it) })
			sent++
		}
		wait.Within(b, 10*time.Minute, "all receipts", func() (bool, error) { return receipts.Load() == sent, nil })
		bytes = totals()[2] - before[2]
		b.ReportMetric(time.Since(began).Seconds(), "last-receipt-s")
		wait.Within(b, 10*time.Minute, "all deletions", func() (bool, error) {
			time.Sleep(sweepEvery) // counting costs the servers a connection
			left, err := c.Count(b.Context(), "or.b.*.*")
			return left == 0 && err == nil, err
		})
	}
	after := totals()
	_, serversMB := cost(b, c.procs[:]...)
	_, serviceMB := cost(b, service)
	b.ReportMetric(1000*(after[0]-before[0])/float64(sent), "servers-cpu-ms/text")
	b.ReportMetric(1000*(after[1]-before[1])/float64(sent), "service-cpu-ms/text")
	b.ReportMetric(bytes/float64(sent), "link-B/text")
	b.ReportMetric(serversMB/devServers, "server-MB")
	b.ReportMetric(serviceMB, "service-MB")
}

// BenchmarkIndex is what a stored message costs each instance of the mailbox service.
func BenchmarkIndex(b *testing.B) {
	const messages, each = 100_000, 20
	var before, after runtime.MemStats
	for b.Loop() {
		runtime.GC()
		runtime.ReadMemStats(&before)
		r := newIndexRig()
		for range messages / each {
			tag := newTag()
			for range each {
				m := mail(b, tag, 300)
				r.store(Item{Bundle: &m})
			}
		}
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/float64(len(r.byKey)), "heap-B/message")
	}
}

// BenchmarkFirstFlash is the time from the return of a link of 64 kb/s with a round trip of
// 600 ms until a restarted edge has a FLASH that came after 10,000 other messages.
func BenchmarkFirstFlash(b *testing.B) {
	sender, tag := edge(b, "first-a"), newTag()
	backlog(b, sender, tag, 10_000)
	flash := withPrecedence(b, tag, bundle.Flash)
	putIndexed(b, sender, flash)
	conf, slowest := settings(b, "first-b"), time.Duration(0)
	for b.Loop() {
		slow, link := behind(b, conf)
		link.Thin(64_000 / 8)
		link.Delay(300 * time.Millisecond)
		began, in := time.Now(), newCollector(tag)
		_, stop := feeding(b, running(b, slow), "", in)
		in.await(b, flash)
		slowest = max(slowest, time.Since(began))
		stop()
	}
	b.ReportMetric(slowest.Seconds(), "max-s")
}
