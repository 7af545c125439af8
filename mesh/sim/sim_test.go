package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/sim/trace"
)

// What is due comes in the order of time, and of asking.
func TestClock(t *testing.T) {
	var c Clock
	r := rand.New(rand.NewPCG(1, 2))
	var got, want []int
	at := make([]time.Duration, 500)
	for i := range at {
		at[i] = time.Duration(r.IntN(100))
		want = append(want, i)
		c.After(at[i], func() {
			got = append(got, i)
			if c.Now() != at[i] {
				t.Errorf("%d at %v, not %v", i, c.Now(), at[i])
			}
		})
	}
	slices.SortStableFunc(want, func(a, b int) int { return int(at[a] - at[b]) })
	for c.Next(time.Hour) {
	}
	if !slices.Equal(got, want) || c.Now() != time.Hour {
		t.Errorf("at %v: %v", c.Now(), got)
	}
}

func TestParseRate(t *testing.T) {
	for text, want := range map[string]int64{
		"64kbit": 8000, "64 kbit/s": 8000, "64kbps": 8000, "8kB/s": 8000, "8 KB/s": 8000, "9.6kbit": 1200, "9,6 kb/s": 1200,
		"9600b/s": 1200, "2Mbit": 250_000, "2mbit/s": 250_000, "250kB": 250_000, "1Gbit": 125_000_000, "10Gbit/s": MaxRate, "64B": 64, "1200 bytes/s": 1200, "８kB": 8000,
	} {
		if got, err := ParseRate(text); err != nil || got != want {
			t.Errorf("%q: %d %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "64", "64k", "8 kB per hour", "-8kB", "64KBPS", "1B", "11Gbit", "999999999999Gbit", "1e3b"} {
		if got, err := ParseRate(text); err == nil {
			t.Errorf("%q is taken for %d", text, got)
		}
	}
}

func FuzzParseRate(f *testing.F) {
	f.Add("64kbit/s")
	f.Add("9,6 kB")
	f.Fuzz(func(t *testing.T, s string) {
		if rate, err := ParseRate(s); err == nil && (rate < MinRate || rate > MaxRate) {
			t.Errorf("%q: %d", s, rate)
		}
	})
}

// crowd is a trace of people who meet for a while, again and again.
func crowd(t testing.TB, nodes int, length time.Duration, seed uint64) *trace.Trace {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 3))
	var b strings.Builder
	for at := 0; at < int(length/time.Second); at += 1 + r.IntN(20) {
		x, y := r.IntN(nodes), r.IntN(nodes)
		if x != y {
			fmt.Fprintf(&b, "%d,%d,%d,up\n%d,%d,%d,down\n", at, x, y, at+20+r.IntN(300), x, y)
		}
	}
	tr, err := trace.Read(strings.NewReader(b.String()))
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

func TestPlay(t *testing.T) {
	tr := crowd(t, 20, 3*time.Hour, 1)
	o := Options{Rate: 250_000, TTL: time.Hour, Seed: 1}
	r := Play(context.Background(), tr, tr.Draw(1), o)
	if r.Messages != len(tr.Draw(1)) || r.Delivered == 0 || r.Delivered > r.Oracle || r.Oracle > r.Messages || r.Refused != 0 || r.Stopped {
		t.Errorf("%+v", r)
	}
	small := r.Sizes[0]
	if small.OfOracle < 0.95 {
		t.Errorf("of small messages %d of %d arrive that can", small.Delivered, small.Oracle)
	}
	if small.Delay.MedianS < small.Bound.MedianS {
		t.Errorf("faster than can be: %+v, bound %+v", small.Delay, small.Bound)
	}
	if b := r.Bytes; b.Payload <= 0 || b.Purge <= 0 || b.Control <= 0 || b.Payload+b.Purge+b.Control != b.Total || r.FloodBytes <= 0 {
		t.Errorf("%+v, flooding %d", b, r.FloodBytes)
	}
	if again := Play(context.Background(), tr, tr.Draw(1), o); !reflect.DeepEqual(r, again) {
		t.Errorf("the same seed gives\n%+v\nand\n%+v", r, again)
	}
}

// Where contacts are rare, long messages arrive nearly as with MaxProp, for far fewer bytes.
func TestSparseCrowd(t *testing.T) {
	tier.Sweep(t)
	tr := crowd(t, 120, 3*time.Hour, 3)
	o := Options{Rate: 250_000, TTL: time.Hour, Seed: 1}
	r, peer := Play(context.Background(), tr, tr.Draw(1), o), playMaxProp(tr, tr.Draw(1), o)
	t.Logf("%.3f of the oracle for %.3f of flooding's bytes; MaxProp %.3f for %.3f", r.OfOracle, r.OfFlood, peer.OfOracle, peer.OfFlood)
	if peer.Oracle != r.Oracle || peer.OfOracle < 0.99 || peer.OfOracle > 1 {
		t.Errorf("MaxProp delivers %d of %d, where %d can arrive", peer.Delivered, peer.Oracle, r.Oracle)
	}
	if r.Sizes[0].OfOracle < 0.99 || r.Sizes[1].OfOracle < 0.9 || r.Bytes.Total > peer.Bytes.Total*2/3 {
		t.Errorf("%+v for %d B, MaxProp takes %d", r.Sizes, r.Bytes.Total, peer.Bytes.Total)
	}
}

// A message to a room reaches its readers for much less than one to each.
func TestPlayRooms(t *testing.T) {
	tier.Slow(t)
	tr := crowd(t, 24, 2*time.Hour, 1)
	o := Options{Rate: 250_000, TTL: time.Hour, Seed: 1}
	one := Play(context.Background(), tr, tr.Draw(1), o)
	o.Rooms = 12
	r := Play(context.Background(), tr, tr.Draw(1), o)
	t.Logf("%.3f of the oracle's deliveries for %.2f times the bytes", r.OfOracle, float64(r.Bytes.Total)/float64(one.Bytes.Total))
	if r.Messages != 11*one.Messages || r.FloodBytes != one.FloodBytes || r.Delivered > r.Oracle {
		t.Errorf("%+v", r)
	}
	if r.OfOracle < 0.98 || r.Bytes.Total > 11*one.Bytes.Total*60/100 {
		t.Errorf("%d of %d arrive for %d B, where one reader takes %d", r.Delivered, r.Oracle, r.Bytes.Total, one.Bytes.Total)
	}
}

// In a room each reader answers, only its last receipt stays, and the author purges a
// message when all have it.
func TestRoomAnswersAndPurges(t *testing.T) {
	w := NewWorld(1)
	mail := NewMail(w)
	for range 4 {
		n := w.AddNode()
		n.Boot(n.Config())
	}
	join := func(a, b int) {
		w.Connect(w.Nodes[a], w.Nodes[b], MediumOf(250_000))
		for end := w.Now() + 5*time.Minute; w.Next(end); {
		}
	}
	write := func() *Letter {
		l := mail.LetterToRoom(trace.Message{At: w.Now(), Size: 500, TTL: time.Hour}, []int{0, 2, 3})[0]
		mail.Send(l)
		return l
	}
	relay, first := w.Nodes[1], write()
	join(0, 1)
	join(1, 2)
	if !relay.Store.Holds(first.ID) || first.Arrived == trace.Never {
		t.Fatal("the message is not kept for the reader who is away")
	}
	second := write()
	join(2, 3)
	st := relay.Machine.Status(relay.Time())
	if !relay.Store.Tombed(first.ID) || !relay.Store.Tombed(second.ID) || st.Held != 2 {
		t.Errorf("the relay holds %d bundles, not one receipt of each reader", st.Held)
	}
}

// A window and a share of the messages are played alone, and a run that is
// ended tells what it has.
func TestPlayPart(t *testing.T) {
	tr := crowd(t, 10, 2*time.Hour, 2)
	o := Options{Rate: 8_000, TTL: time.Hour, Seed: 1, From: 30 * time.Minute, Until: time.Hour, Every: 2}
	if r := Play(context.Background(), tr, tr.Draw(1), o); r.Messages != 30 || r.FromS != 1800 || r.UntilS != 3600 || r.Oracle == 0 {
		t.Errorf("%+v", r)
	}
	ctx, cancel := context.WithCancel(context.Background())
	o = Options{Rate: 8_000, TTL: time.Hour, Seed: 1, Progress: func(now time.Duration) {
		if now > time.Hour {
			cancel()
		}
	}}
	r := Play(ctx, tr, tr.Draw(1), o)
	if !r.Stopped || r.UntilS < 3600 || r.UntilS > 4500 || r.Messages < 110 || r.Messages > 155 || r.Delivered == 0 {
		t.Errorf("%+v", r)
	}
}

// A bundle that takes most of a minute for each hop is as old at the last node as at the first.
func TestAgeCountsTheTimeUnderWay(t *testing.T) {
	w := NewWorld(1)
	mail := NewMail(w)
	for i := range 4 {
		n := w.AddNode()
		n.Boot(n.Config())
		if i > 0 {
			w.Connect(w.Nodes[i-1], n, MediumOf(600))
		}
	}
	w.Hooks.Event = nil // nobody reads it, so it stays
	l := mail.Letter(trace.Message{From: 0, To: 3, Size: 30_000, TTL: time.Hour})
	mail.Send(l)
	for w.Next(30 * time.Minute) {
	}
	last := w.Nodes[3]
	if x := last.Machine.Explain(last.Time(), l.ID); x.Size != l.Size || (w.Now()-x.Age).Abs() > 10*time.Second {
		t.Errorf("after %v the last node has it %v, %v old", w.Now(), x.State, x.Age)
	}
}

// A file crosses a line of 9.6 kbit/s in contacts of 50 s, none of which carries an
// eighth of it, for little more than its own bytes.
func TestFileOverShortContacts(t *testing.T) {
	const size = 500_000
	var b strings.Builder
	for at := 0; at < 6*3600; at += 600 {
		fmt.Fprintf(&b, "%d,0,1,up\n%d,0,1,down\n", at, at+50)
	}
	tr, err := trace.Read(strings.NewReader(b.String()))
	if err != nil {
		t.Fatal(err)
	}
	r := Play(context.Background(), tr, []trace.Message{{From: 0, To: 1, Size: size}}, Options{Rate: 1200, TTL: 6 * time.Hour, Seed: 1})
	t.Logf("%d B in all, after %.0f s", r.Bytes.Total, r.Delay.MedianS)
	if r.Delivered != 1 || r.Bytes.Total > size*115/100 {
		t.Errorf("%d delivered for %d B", r.Delivered, r.Bytes.Total)
	}
}
