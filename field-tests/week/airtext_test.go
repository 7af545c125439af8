package week

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	simair "outrider/mesh/sim/air"
	"outrider/node/api/wire"
)

var airTextLinks = []string{"meshtastic", "kiss", "serial"}

// airText returns what the sender of a text puts on the air, with the modem's header, and what
// both nodes do until it shows as delivered.
func airText(tb testing.TB, link string) (bytes, packets, confirmed int) {
	out := radioProcess(tb, "TestAirText", link)
	if _, err := fmt.Sscan(out, &bytes, &packets, &confirmed); err != nil {
		tb.Fatalf("%v\n%s", err, out)
	}
	return bytes, packets, confirmed
}

func BenchmarkAirText(b *testing.B) {
	for _, link := range airTextLinks {
		b.Run("link="+link, func(b *testing.B) {
			bytes, packets, confirmed := airText(b, link)
			for range b.N - 1 {
				airText(b, link)
			}
			b.ReportMetric(float64(bytes), "air-B")
			b.ReportMetric(float64(packets), "packets")
			b.ReportMetric(float64(confirmed), "confirmed-B")
		})
	}
}

// TestAirText holds a text of 100 bytes between people who have talked before to 200 on the air.
func TestAirText(t *testing.T) {
	if os.Getenv(radioEnv) != "" {
		onRadios(t, 2, simair.Config{Seed: 1}, measureAirText)
		return
	}
	t.Parallel()
	for _, link := range airTextLinks {
		bytes, packets, confirmed := airText(t, link)
		if t.Logf("%s: %d B, %d B with the receipt", link, bytes, confirmed); bytes <= 100 || bytes > 200 || packets != 1 {
			t.Errorf("%s: %d bytes in %d packets", link, bytes, packets)
		}
	}
}

// measureAirText prints medians, since a beacon falls into a measurement now and then.
func measureAirText(r *radioUnit) {
	random := rand.New(rand.NewPCG(1, 1))
	deliver := func(from, to *person) {
		text := make([]byte, 100)
		for i := range text {
			text[i] = byte('!' + random.IntN(94)) // words would be packed
		}
		var sent wire.Message
		r.post(from, "messages", object{"to": to.id.String(), "text": string(text)}, &sent)
		if !r.await(time.Second, func() bool {
			r.must(from.request(apiCall{method: "GET", path: "/v1/messages/" + sent.ID}, &sent))
			return len(r.inbox(to, false)[string(text)]) == 1 && sent.State == "delivered"
		}) || r.channel.Contains(text[:12]) {
			r.t.Fatalf("a text is %s, or readable on the air", sent.State)
		}
	}
	a, b := r.people[0], r.people[1]
	deliver(a, b)
	deliver(b, a)
	r.cutWire()
	time.Sleep(5 * time.Minute)
	const texts = 15
	var bytes, packets, confirmed [texts]int
	for i := range texts {
		before := len(r.channel.Frames())
		deliver(a, b)
		for _, f := range r.channel.Frames()[before:] {
			if confirmed[i] += f.Size; f.From == r.devices[0].Station {
				bytes[i], packets[i] = bytes[i]+f.Size, packets[i]+1
			}
		}
		time.Sleep(40 * time.Second)
	}
	for _, list := range [][]int{bytes[:], packets[:], confirmed[:]} {
		slices.Sort(list)
		fmt.Println(list[texts/2])
	}
}
