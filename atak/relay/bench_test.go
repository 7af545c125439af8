package relay

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"outrider/atak/stream"
)

// asChild makes the test binary a relay, so that the processor time and memory that
// are measured are not those of the clients too.
const asChild = "OUTRIDER_BENCH_RELAY"

func TestMain(m *testing.M) {
	if os.Getenv(asChild) == "" {
		os.Exit(m.Run())
	}
	l, err := stream.Listen("127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	go func() { panic(new(Relay).Serve(context.Background(), l)) }()
	fmt.Println(l.Addr())
	for asked := bufio.NewScanner(os.Stdin); asked.Scan(); {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			panic(err)
		}
		status, _ := os.ReadFile("/proc/self/status") // the peak in rusage may be the parent's
		_, peak, _ := bytes.Cut(status, []byte("VmHWM:"))
		fmt.Println(u.Utime.Nano()+u.Stime.Nano(), string(bytes.Fields(peak)[0]))
	}
}

// child starts a relay; used asks it for its processor time and its peak of memory.
func child(b *testing.B) (addr string, used func() (cpu time.Duration, kB int)) {
	cmd := exec.Command(os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), asChild+"=1"), os.Stderr
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { in.Close(); _ = cmd.Wait() })
	answers := bufio.NewReader(out)
	scan := func(v ...any) {
		if _, err := fmt.Fscanln(answers, v...); err != nil {
			b.Fatal(err)
		}
	}
	scan(&addr)
	return addr, func() (cpu time.Duration, kB int) {
		_, _ = io.WriteString(in, "\n")
		scan(&cpu, &kB)
		return cpu, kB
	}
}

// BenchmarkCoTFanout has every client send its position to all others. One operation
// is one position; eventsPerSecond of them are offered, by the clients in turn.
func BenchmarkCoTFanout(b *testing.B) {
	for _, clients := range []int{50, 200} {
		for _, proto := range []string{"xml", "pb"} {
			b.Run(fmt.Sprintf("clients=%d/proto=%s", clients, proto), func(b *testing.B) { fanout(b, clients, proto == "pb") })
		}
	}
}

const (
	eventsPerSecond = 1000
	stamp           = "sent at nanosecond "
	stampDigits     = 15
)

func fanout(b *testing.B, clients int, frames bool) {
	addr, used := child(b)
	devices := make([]*device, clients)
	for i := range devices {
		devices[i] = dial(b, addr, frames)
		devices[i].settled()
	}
	before, _ := used()
	began, delays := time.Now(), make([][]time.Duration, clients)
	var readers sync.WaitGroup
	for i, d := range devices {
		readers.Go(func() { delays[i] = d.stamps(began, b.N-(b.N+clients-1-i)/clients) })
	}
	b.ResetTimer()
	for n := range b.N {
		time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / eventsPerSecond)))
		devices[n%clients].send(position("ANDROID-"+strconv.Itoa(n%clients), fmt.Sprintf("%s%0*d", stamp, stampDigits, time.Since(began))))
	}
	readers.Wait()
	b.StopTimer()
	after, kB := used()
	all := slices.Concat(delays...)
	slices.Sort(all)
	b.ReportMetric(float64(len(all))/b.Elapsed().Seconds(), "deliveries/s")
	b.ReportMetric(float64((after-before).Microseconds())/float64(len(all)), "cpu-us/delivery")
	b.ReportMetric(float64(b.N*(clients-1)-len(all)), "lost")
	b.ReportMetric(all[len(all)*99/100].Seconds()*1000, "p99-ms")
	b.ReportMetric(float64(kB)/1000, "rss-MB")
}

// stamps reads until it has seen so many positions, or nothing comes, and returns how
// long each was under way. It parses nothing, so that it keeps up.
func (d *device) stamps(began time.Time, want int) (delays []time.Duration) {
	buf := make([]byte, 64<<10)
	for have := 0; len(delays) < want; {
		_ = d.SetReadDeadline(time.Now().Add(5 * time.Second))
		n, err := d.Read(buf[have:])
		if err != nil {
			break
		}
		rest, now := buf[:have+n], time.Since(began)
		for {
			_, behind, ok := bytes.Cut(rest, []byte(stamp))
			if !ok || len(behind) < stampDigits {
				break
			}
			sent, _ := strconv.ParseInt(string(behind[:stampDigits]), 10, 64)
			delays, rest = append(delays, now-time.Duration(sent)), behind[stampDigits:]
		}
		have = copy(buf, rest[max(0, len(rest)-len(stamp)-stampDigits):])
	}
	return delays
}
