package bench

import (
	"fmt"
	"os"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

// BenchmarkWakeups measures how well an idle node sleeps, alone and in a unit on a LAN, with a user
// logged in at each node. A wake-up is a voluntary context switch of any thread. The figures are the
// mean of the nodes over a minute.
func BenchmarkWakeups(b *testing.B) {
	const settle, span = 30 * time.Second, time.Minute
	for _, size := range []int{1, 8} {
		b.Run(fmt.Sprintf("nodes=%d", size), func(b *testing.B) {
			nodes := startIdleUnit(b, size)
			totals := func() (wakeups, cpu float64) {
				for _, n := range nodes {
					wakeups += contextSwitches(b, n.Pid())
					cpu += nodeCPUSeconds(b, n)
				}
				return wakeups, cpu
			}
			<-time.After(settle)
			for b.Loop() {
				wakeupsBefore, cpuBefore := totals()
				<-time.After(span)
				wakeups, cpu := totals()
				nodeSeconds := float64(size) * span.Seconds()
				b.ReportMetric((wakeups-wakeupsBefore)/nodeSeconds, "wakeups/s")
				b.ReportMetric(100*(cpu-cpuBefore)/nodeSeconds, "cpu-%")
			}
		})
	}
}

// startIdleUnit starts linked nodes with one logged-in user each.
func startIdleUnit(b *testing.B, size int) (nodes []*scenario.Box) {
	rig := scenario.NewRigIn(b, Dir(b))
	for i := range size {
		name := fmt.Sprint("n", i)
		box := rig.Blank(name, Binary(b), "127.0.0.1")
		rig.Prepare(box, "")
		if i == 0 {
			rig.Found(box, "bench", name)
		} else {
			rig.Join(nodes[0], box, name)
		}
		rig.Start(box, name)
		rig.Await("a link", func() (bool, error) {
			st, err := box.API.Status(b.Context())
			return i == 0 || st.Contacts > 0, err
		})
		nodes = append(nodes, box)
	}
	return nodes
}

func contextSwitches(b *testing.B, pid int) (n float64) {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		b.Fatal(err)
	}
	for _, t := range threads {
		n += procNumber(b, pid, "task/"+t.Name()+"/status", "\nvoluntary_ctxt_switches:")
	}
	return n
}

func nodeCPUSeconds(b *testing.B, box *scenario.Box) float64 {
	used, err := CPU(box.Pid())
	if err != nil {
		b.Fatal(err)
	}
	return used.Seconds()
}
