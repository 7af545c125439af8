package inquiry

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"outrider/offline/compliance"
)

// BenchmarkArchive writes as the archiver does: a hundred records to a sync, signed and
// indexed. The node that opens the copies is not part of it. 30 people talk in ten rooms and
// in pairs. heap-MB is the most that was alive at twenty moments of writing, searching and
// checking. search-ms is the slowest of five questions, each from the start, with the files
// in the system's cache. A million records take 900 MB of disk.
func BenchmarkArchive(b *testing.B) {
	for _, n := range []int{20_000, 1_000_000} {
		b.Run(fmt.Sprint("records=", n), func(b *testing.B) {
			for b.Loop() {
				o, heap := compliance.Options{Dir: b.TempDir()}, new(heapWatch)
				began := time.Now()
				fill(b, o, n, heap)
				b.ReportMetric(float64(n)/time.Since(began).Seconds(), "records/s")
				b.ReportMetric(slowestSearch(b, o, n, heap).Seconds()*1000, "search-ms")
				began = time.Now()
				rep, err := compliance.Verify(o, nil, func(_ []byte, r *compliance.Record) error {
					if int(r.Outrider.N)%(n/5) == 0 {
						heap.look()
					}
					return nil
				})
				if err != nil || !rep.Sound() || rep.Records != uint64(n) || rep.Proof.N != uint64(n) {
					b.Fatalf("%+v %v", rep, err)
				}
				b.ReportMetric(float64(n)/time.Since(began).Seconds(), "verified/s")
				b.ReportMetric(float64(heap.most)/1e6, "heap-MB")
			}
		})
	}
}

type heapWatch struct{ most uint64 }

func (h *heapWatch) look() {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	h.most = max(h.most, m.HeapAlloc)
}

func fill(b testing.TB, o compliance.Options, n int, heap *heapWatch) {
	j, err := compliance.Open(o)
	must(b, err)
	defer j.Close()
	signer, dice := notary(b, 1), rand.New(rand.NewPCG(1, 2))
	var batch []*compliance.Record
	for i := 1; i <= n; i++ {
		if batch = append(batch, nth(i, n, dice)); len(batch) < 100 {
			continue
		}
		must(b, j.Append(batch...))
		if batch = nil; j.Full() || i == n {
			line, err := signer.Sign(j.Unsigned())
			must(b, err)
			must(b, j.Seal(line))
			must(b, o.Index())
		}
		if i%(n/10) == 0 {
			heap.look()
		}
	}
}

var vocabulary = strings.Fields("fuel water bridge north convoy arrives at the checkpoint in ten minutes über Straße hold position report all clear")

// nth is a record as large as a node's. The first make the rooms, and the last has a word of its own.
func nth(i, n int, dice *rand.Rand) *compliance.Record {
	name := func(p int) string { return fmt.Sprintf("person%02d", p%30) }
	from, room := dice.IntN(30), func(r int) string { return fmt.Sprintf("G%063x", r) }
	words := make([]string, 4+dice.IntN(16))
	for k := range words {
		words[k] = vocabulary[dice.IntN(len(vocabulary))]
	}
	r := said(i, name(from), name(from+1+dice.IntN(29)), strings.Join(words, " "))
	r.VGroupID = fmt.Sprintf("%064s", r.VGroupID)
	switch {
	case i <= 10:
		r = control(i, name(3*i), room(i%10), compliance.TypeCreateRoom, compliance.Control{Title: new(fmt.Sprint("room ", i)), Members: []string{name(3 * i), name(3*i + 1), name(3*i + 2)}})
	case i == n:
		r = said(i, name(0), room(0), "the needle")
	case i%2 == 0:
		r = said(i, name(from), room(from/3), r.Message)
	}
	x := r.Outrider
	r.MessageID, r.SenderType, r.TTL, x.From = fmt.Sprintf("%032x", i), "normal", r.Time, fmt.Sprintf("%026s", x.From)
	x.Bundle, x.Node, x.Received, x.Clock, x.AgeMS, x.Hops = r.MessageID, "cekgojvu", minute(i).Format(time.RFC3339), "ntp", new(int64(1200)), new(2)
	return r
}

func slowestSearch(b testing.TB, o compliance.Options, n int, heap *heapWatch) (slowest time.Duration) {
	for _, k := range []struct {
		q    Query
		want int
	}{
		{Query{Words: []string{"Needle"}}, 1},
		{Query{People: []string{"person01"}, Words: []string{"the", "needle"}}, 1},
		{Query{People: []string{"nobody"}}, 0},
		{Query{Conversations: []string{"room 10"}, From: minute(n)}, 1},
		{Query{Conversations: []string{"person01+nobody"}, Words: []string{"fuel"}}, 0},
	} {
		began, found := time.Now(), 0
		must(b, o.Index())
		c, err := QuickCast(o)
		must(b, err)
		_, err = c.Search(o, k.q, 100, func([]byte, *compliance.Record) error { found++; return nil })
		if slowest = max(slowest, time.Since(began)); err != nil || found != k.want {
			b.Fatalf("%+v: %d, %v", k.q, found, err)
		}
		heap.look()
	}
	return slowest
}
