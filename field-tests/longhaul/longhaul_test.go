// Package longhaul tests that FLASH overtakes a file on the links that are not mesh links: to the
// core, to a federated network and to a TAK server. Nodes are processes with default settings, and
// the paths have a deep queue. With -v the figures are logged.
package longhaul

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
)

func TestMain(m *testing.M) {
	os.Exit(netns.Main(func() int { defer scenario.Clean(); return m.Run() }))
}

const (
	extraDelay = time.Second // that a file may add to FLASH
	minShare   = 0.85        // of the path's capacity for TCP payload

	fileTime   = 25 * time.Second        // for which the file would fill the path
	flashEvery = 2300 * time.Millisecond // a federation gateway takes 12 at once, and 12 more a minute
	aloneCount = 3
	maxBeside  = int(4 * fileTime / flashEvery) // ends the measurement if the file stalls
	tcpPayload = 1448.0 / 1514                  // of a full Ethernet frame
	pathNet    = "haul"
	pathSubnet = "10.81.0.0/24"
)

// A path is the emulated line between the namespaces "near" and "far".
type path struct {
	name      string
	rate      float64 // bits per second in each direction
	roundTrip time.Duration
}

// A direction is one way across a link.
type direction struct {
	name   string
	sender string                        // the namespace that the data leaves
	flash  func(text string)             // returns when the text has arrived
	file   func(data []byte) func() bool // sends; the result reports whether the file has arrived

	// polled marks downloads from the core. They miss the target if another answer of the feed is on
	// its way: FLASH then waits for that one, for the next poll, and in the queue a second time.
	polled bool
}

// A stage is one path with the processes at its ends.
type stage struct {
	*testing.T
	*scenario.Rig
	path
	world *netns.World
}

var (
	narrow    = path{"256k", 256e3, 50 * time.Millisecond}
	satellite = path{"satellite", 2e6, 640 * time.Millisecond}
)

// A trial is one link on one path.
type trial struct {
	name string
	link func(*stage) []direction
	path path
}

// trials have a margin of about 0.4 s, and 10 points of the share. The build tag field adds the others.
var trials = []trial{
	{"federation", toFederation, satellite},
	{"headquarters", toHeadquarters, narrow},
	{"headquarters", toHeadquarters, satellite},
}

func TestFlashOvertakesAFile(t *testing.T) {
	scenario.Binary(t)
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	var all sync.WaitGroup // the cases mostly wait, so they run at once on any number of cores
	for _, c := range trials {
		all.Go(func() {
			t.Run(c.name+"-"+c.path.name, func(t *testing.T) {
				s := newStage(t, c.path)
				for _, d := range c.link(s) {
					s.measure(d)
				}
			})
		})
	}
	all.Wait()
}

func newStage(t *testing.T, p path) *stage {
	s := &stage{T: t, path: p, world: netns.New(t, linkemu.Scenario{
		Nodes: []string{"near", "far"},
		Nets:  []linkemu.Net{{Name: pathNet, Subnet: pathSubnet, Rate: p.rate, DelayMS: float64(p.roundTrip.Milliseconds() / 2), QueueMS: 8000}},
	})}
	s.Rig = scenario.NewRig(t)
	for _, end := range []string{"near", "far"} { // Debian's default, which fills a queue, whatever this machine has
		s.Must(s.world.Node(end).Run(s.Step(), exec.Command("ip", "route", "change", pathSubnet, "dev", pathNet, "congctl", "cubic")))
	}
	return s
}

func (s *stage) addr(end string) string { return s.world.Addr(end, pathNet).String() }

// box prepares a node at one end. Its mesh stays on loopback, so that only the tested link crosses the path.
func (s *stage) box(end, name, settings string) *scenario.Box {
	b := s.Alone(name, scenario.Binary(s), "127.0.0.1", s.world.Node(end).Do)
	s.Prepare(b, settings)
	return b
}

func (s *stage) sent(d direction) int64 {
	tx, _ := s.world.Bytes(d.sender, pathNet)
	return tx
}

// timeFlash returns after flashEvery at the earliest.
func (s *stage) timeFlash(d direction) time.Duration {
	next, began := time.After(flashEvery), time.Now()
	d.flash(rand.Text())
	took := time.Since(began)
	<-next
	return took.Round(10 * time.Millisecond)
}

func (s *stage) measure(d direction) {
	s.timeFlash(d) // it brings the keys
	var alone, beside []time.Duration
	for range aloneCount {
		alone = append(alone, s.timeFlash(d))
	}
	data := make([]byte, int(s.rate/8*fileTime.Seconds()))
	rand.Read(data)
	before := s.sent(d)
	moved := func() int { return int(s.sent(d) - before) }
	stop := record(moved)
	defer stop()
	arrived := d.file(data)
	s.Await("the file to begin", func() (bool, error) { return moved() > len(data)/20, nil })
	for moved() < len(data)*9/10 && len(beside) < maxBeside {
		beside = append(beside, s.timeFlash(d))
	}
	s.Await("the file", func() (bool, error) { return arrived(), nil })
	share := 0.9 * float64(8*len(data)) / middleSpan(stop()).Seconds() / (s.rate * tcpPayload)

	usual, slowest := median(alone), slices.Max(beside)
	s.Logf("%s: FLASH alone %v, beside the file %v (median of %d), at most %v; file %.0f %%", d.name, usual, median(beside), len(beside), slowest, 100*share)
	target := usual + extraDelay
	limit := target
	if d.polled {
		limit += s.roundTrip + extraDelay
	}
	if median(beside) > target || slowest > limit {
		s.Errorf("%s: FLASH beside the file took %v, want a median of %v and at most %v", d.name, beside, target, limit)
	}
	if share < minShare {
		s.Errorf("%s: the file got %.0f %% of the path, want %.0f %%", d.name, 100*share, 100*minShare)
	}
}

func median(list []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(list))[len(list)/2]
}

type reading struct {
	at    time.Time
	bytes int
}

// record reads a counter until stop is first called.
func record(counter func() int) (stop func() []reading) {
	end, result := make(chan struct{}), make(chan []reading)
	go func() {
		var all []reading
		for tick := time.Tick(20 * time.Millisecond); ; {
			all = append(all, reading{time.Now(), counter()})
			select {
			case <-tick:
			case <-end:
				result <- all
				return
			}
		}
	}()
	return sync.OnceValue(func() []reading {
		close(end)
		return <-result
	})
}

// middleSpan returns how long the middle 90 % of the bytes took. That leaves out the work before and
// after the path, such as the recipient's poll at the core.
func middleSpan(all []reading) time.Duration {
	reached := func(percent int) time.Time {
		mark := all[len(all)-1].bytes / 100 * percent
		return all[slices.IndexFunc(all, func(r reading) bool { return r.bytes >= mark })].at
	}
	return reached(95).Sub(reached(5))
}

// A user is logged in at a node.
type user struct {
	*scenario.Box
	name string // as the other user writes it
}

// between returns the direction from one user to another.
func (s *stage) between(name, sender string, from, to user) direction {
	s.Await(fmt.Sprint("the keys of ", to.name), func() (bool, error) {
		users, err := from.API.Users(s.Context())
		return slices.ContainsFunc(users, func(u scenario.User) bool { return u.Name == to.name && u.HasKeys }), err
	})
	has := func(fits func(scenario.Message) bool) bool {
		inbox, err := to.API.Inbox(s.Context())
		s.Must(err)
		return slices.ContainsFunc(inbox, fits)
	}
	return direction{
		name: name, sender: sender,
		flash: func(text string) {
			s.Must(from.API.Do(s.Step(), "POST", "/v1/messages", map[string]string{"to": to.name, "text": text, "precedence": "flash"}, nil))
			s.Await("FLASH", func() (bool, error) { return has(func(m scenario.Message) bool { return m.Words() == text }), nil })
		},
		file: func(data []byte) func() bool {
			_, err := from.API.SendFile(s.Step(), to.name, name+".bin", bytes.NewReader(data))
			s.Must(err)
			return func() bool {
				return has(func(m scenario.Message) bool { return m.File != nil && m.File.Name == name+".bin" && m.File.Complete })
			}
		},
	}
}
