package rtc

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"runtime/pprof"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/media"
	"outrider/media/rtc/rtctest"
	"outrider/mesh/identity"
)

// The benchmarks run the server in a process of its own, this binary again, so
// that its processor time and memory are its own.
const (
	asServer  = "OUTRIDER_RTC_SERVER" // asOurs or asBare
	asOurs    = "outrider"
	asBare    = "bare"
	profileTo = "OUTRIDER_RTC_PROFILE" // a file for the server's profile
	window    = 5 * time.Second        // one operation
)

// An order is an offer to be answered, or without one a question for figures.
type order struct {
	User  identity.UserID
	Offer string
}

type reply struct {
	Answer, Err string
	Forwarded   uint64
	CPU         time.Duration
	PeakKB      int
}

// A forwarder is what the server's process runs.
type forwarder struct {
	answer    func(order) (string, error)
	forwarded func() uint64
}

func startForwarder(ctx context.Context, which string) forwarder {
	if which == asBare {
		f, err := newBare()
		if err != nil {
			panic(err)
		}
		return forwarder{func(o order) (string, error) { return f.answer(o.Offer) }, f.forwarded.Load}
	}
	s := New(Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")})
	go func() { _ = s.Run(ctx) }()
	return forwarder{func(o order) (string, error) {
		for {
			if a, err := s.Enter(ctx, theCall, o.User, media.Offer{SDP: o.Offer, Loopback: true}, Rights{}); !errors.Is(err, errStopped) {
				return a.SDP, err
			}
		}
	}, s.forwarded.Load}
}

func serveOrders() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	f := startForwarder(ctx, os.Getenv(asServer))
	profile := sync.OnceFunc(func() {
		if f, err := os.Create(os.Getenv(profileTo)); err == nil {
			_ = pprof.StartCPUProfile(f)
		}
	})
	defer pprof.StopCPUProfile()
	for in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); ; {
		var o order
		var r reply
		if in.Decode(&o) != nil {
			return
		}
		if o.Offer != "" {
			var err error
			if r.Answer, err = f.answer(o); err != nil {
				r.Err = err.Error()
			}
		} else {
			profile()
			var use syscall.Rusage
			_ = syscall.Getrusage(syscall.RUSAGE_SELF, &use)
			status, _ := os.ReadFile("/proc/self/status")
			r.Forwarded, r.CPU = f.forwarded(), time.Duration(use.Utime.Nano()+use.Stime.Nano())
			r.PeakKB, _ = strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
		}
		_ = out.Encode(r)
	}
}

// A load is clients around a server's process.
type load struct {
	b                *testing.B
	in               *json.Encoder
	out              *json.Decoder
	began            time.Time
	members          int
	joining, senders sync.WaitGroup

	sent, received atomic.Int64
	mu             sync.Mutex
	delays         []time.Duration // of voices
}

func newLoad(b *testing.B, server string) *load {
	cmd := exec.Command(os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), asServer+"="+server), os.Stderr
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = in.Close()
		_, _ = io.Copy(io.Discard, out)
		_ = cmd.Wait()
	})
	return &load{b: b, in: json.NewEncoder(in), out: json.NewDecoder(out), began: time.Now()}
}

func (l *load) ask(o order) (r reply) {
	if err := errors.Join(l.in.Encode(o), l.out.Decode(&r)); err != nil || r.Err != "" {
		l.b.Fatal(err, r.Err)
	}
	return r
}

// enter connects a client. What it gets of each kind is counted in flows.
func (l *load) enter(o options, flows *[2]atomic.Int64) *rtctest.Member {
	o.Got = func(p rtctest.Packet) {
		l.received.Add(1)
		if flows[boolInt(p.Video)].Add(1); !p.Video {
			delay := time.Since(l.began) - time.Duration(binary.BigEndian.Uint64(p.Payload))
			l.mu.Lock()
			l.delays = append(l.delays, delay)
			l.mu.Unlock()
		}
	}
	m, err := rtctest.NewMember(o)
	if err != nil {
		l.b.Fatal(err)
	}
	l.b.Cleanup(func() { l.senders.Wait(); _ = m.Close() })
	offer, err := m.Offer()
	if err != nil {
		l.b.Fatal(err)
	}
	l.members++
	answer := l.ask(order{identity.UserID{1, byte(l.members), byte(l.members >> 8)}, offer}).Answer
	l.joining.Go(func() {
		ctx, cancel := context.WithTimeout(l.b.Context(), patience)
		defer cancel()
		if err := m.Accept(ctx, answer); err != nil {
			l.b.Error(err)
		}
	})
	if l.members%20 == 0 {
		l.joining.Wait()
	}
	return m
}

// every calls f at a pace, from a phase on, until the benchmark ends.
func (l *load) every(pace, phase time.Duration, f func()) {
	l.joining.Wait()
	l.senders.Go(func() {
		time.Sleep(phase)
		tick := time.NewTicker(pace)
		defer tick.Stop()
		for l.b.Context().Err() == nil {
			<-tick.C
			f()
		}
	})
}

// sealedFrame is the size of the page's frames of speech: 80 bytes and the seal.
const sealedFrame = 80 + 19

func (l *load) speak(m *rtctest.Member, phase time.Duration) {
	frame := make([]byte, sealedFrame)
	l.every(20*time.Millisecond, phase, func() {
		binary.BigEndian.PutUint64(frame, uint64(time.Since(l.began)))
		_ = m.Say(frame, rtctest.Loud)
		l.sent.Add(1)
	})
}

// measure reports what the server's process spends. Packets per core are those
// that leave it; those that come in cost as well and are not counted.
func (l *load) measure(settled func() bool) {
	wait.Until(l.b, "all flows to begin", settled)
	time.Sleep(time.Second)
	l.mu.Lock()
	l.delays = nil
	l.mu.Unlock()
	before, sent, received, began := l.ask(order{}), l.sent.Load(), l.received.Load(), time.Now()
	for l.b.Loop() {
		time.Sleep(window)
	}
	after, seconds := l.ask(order{}), time.Since(began).Seconds()
	out, cpu := float64(after.Forwarded-before.Forwarded), (after.CPU - before.CPU).Seconds()
	l.b.ReportMetric(100*max(0, 1-float64(l.received.Load()-received)/out), "lost-%")
	l.b.ReportMetric(float64(l.sent.Load()-sent)/seconds, "in/s")
	l.b.ReportMetric(out/seconds, "out/s")
	l.b.ReportMetric(out/cpu, "pkts/s/core")
	l.b.ReportMetric(cpu/seconds, "core")
	l.b.ReportMetric(float64(after.PeakKB)/1000, "rss-MB")
	l.b.ReportMetric(0, "ns/op")
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.Sort(l.delays)
	l.b.ReportMetric(l.delays[len(l.delays)/2].Seconds()*1000, "p50-ms")
	l.b.ReportMetric(l.delays[len(l.delays)*99/100].Seconds()*1000, "p99-ms")
}

// The three loudest of the talkers are forwarded. The others have said a word and
// pause, in which the page sends nothing. A microphone in noise is a talker.
func BenchmarkForwardAudio(b *testing.B) {
	for _, c := range []struct{ participants, talkers int }{{20, 20}, {20, 3}, {100, 100}, {100, 20}, {100, 3}} {
		for _, server := range []string{asOurs, asBare} {
			b.Run(fmt.Sprintf("participants=%d/talkers=%d/server=%s", c.participants, c.talkers, server), func(b *testing.B) {
				newLoad(b, server).confer(c.participants, c.talkers)
			})
		}
	}
}

func (l *load) confer(participants, talkers int) {
	flows := make([][2]atomic.Int64, participants)
	var all []*rtctest.Member
	for i := range flows {
		all = append(all, l.enter(options{Repair: true, ReportEvery: time.Second}, &flows[i])) // pion's pace
	}
	l.joining.Wait()
	for i, m := range all {
		if i < talkers {
			l.speak(m, time.Duration(i*7%talkers)*20*time.Millisecond/time.Duration(talkers))
		} else if err := m.Say(make([]byte, sealedFrame), rtctest.Silent); err != nil {
			l.b.Fatal(err)
		}
	}
	l.measure(func() bool { return allFlow(flows, 0) })
}

func allFlow(flows [][2]atomic.Int64, kind int) bool {
	for i := range flows {
		if flows[i][kind].Load() == 0 {
			return false
		}
	}
	return true
}

// One sends a voice and 500 kb/s of video, a key frame when it is asked for.
func BenchmarkBroadcast500(b *testing.B) {
	l, flows := newLoad(b, asOurs), make([][2]atomic.Int64, MaxListeners)
	for i := range flows {
		l.enter(options{NoVoice: true, AudioSlots: 1, VideoSlots: 1}, &flows[i])
	}
	m := l.enter(options{Layers: 1}, new([2]atomic.Int64))
	l.speak(m, 0)
	frame, served := make([]byte, 500_000/8/25), int64(0)
	l.every(40*time.Millisecond, 10*time.Millisecond, func() {
		asked := m.KeysAsked(rtctest.Low)
		frame[0], served = byte(boolInt(asked == served)), asked
		_ = m.Show(rtctest.Low, frame)
		l.sent.Add(int64(len(frame)/1100 + 1))
	})
	l.measure(func() bool { return allFlow(flows, 0) && allFlow(flows, 1) })
}
