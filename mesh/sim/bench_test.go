package sim

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/sim/trace"
)

// BenchmarkTrace plays a day of each trace in the folder that OUTRIDER_TRACES
// names, with its workload and a lifetime of 6 h. Without the folder it plays
// one that it draws. share-% is of what an oracle delivers, bytes-% of what
// flooding sends.
func BenchmarkTrace(b *testing.B) {
	for _, name := range traces("tac157", "sfhh") {
		b.Run("trace="+name, func(b *testing.B) { play(b, name, Options{Rate: 250_000}) })
	}
}

// BenchmarkSparse plays traces of people, whose contacts are rare and short, beside MaxProp.
// The second week of invs15 and the drawn trace are kept out of tuning.
func BenchmarkSparse(b *testing.B) {
	const h = time.Hour
	for _, c := range []struct {
		trace, name string
		Options
	}{
		{"sfhh", "sfhh", Options{TTL: 6 * h}},
		{"invs15", "invs15-week1", Options{TTL: 24 * h, Until: 60 * h, Every: 4}},
		{"invs15", "invs15-week2", Options{TTL: 6 * h, From: 168 * h}},
		{"invs15", "invs15-week2", Options{TTL: 24 * h, From: 168 * h, Every: 4}},
		{"", "drawn", Options{TTL: h}},
	} {
		if c.trace != "" && os.Getenv("OUTRIDER_TRACES") == "" {
			continue
		}
		b.Run(fmt.Sprintf("trace=%s/hours=%d", c.name, c.TTL/h), func(b *testing.B) {
			tr := crowd(b, 150, 12*h, 2)
			load := tr.Draw(1)
			if c.trace != "" {
				tr, load = day(b, c.trace)
			}
			c.Rate, c.Seed = 250_000, 1
			for b.Loop() {
				reportSizes(b, "", Play(context.Background(), tr, load, c.Options))
				reportSizes(b, "maxprop-", playMaxProp(tr, load, c.Options))
			}
		})
	}
}

func reportSizes(b *testing.B, prefix string, r *Report) {
	b.ReportMetric(r.OfOracle*100, prefix+"share-%")
	b.ReportMetric(r.OfFlood*100, prefix+"bytes-%")
	for i, class := range []string{"texts", "long", "files"} {
		b.ReportMetric(r.Sizes[i].OfOracle*100, prefix+class+"-%")
	}
}

// BenchmarkSmallStores plays a day at 8 kB/s with so many megabytes at each node: half
// for bundles, half for the files of others.
func BenchmarkSmallStores(b *testing.B) {
	name := traces("tac157")[0]
	for _, mb := range []int64{5, 50} {
		b.Run(fmt.Sprintf("trace=%s/MB=%d", name, mb), func(b *testing.B) {
			play(b, name, Options{Rate: 8_000, Limits: mesh.Limits{Bytes: mb * 1e6 / 2, BlobBytes: mb * 1e6 / 2}})
		})
	}
}

// traces returns the names, or that of a drawn trace if there is no folder of them.
func traces(names ...string) []string {
	if os.Getenv("OUTRIDER_TRACES") == "" {
		return []string{"drawn"}
	}
	return names
}

// day returns a trace with its workload.
func day(b *testing.B, name string) (*trace.Trace, []trace.Message) {
	if name == "drawn" {
		tr := crowd(b, 60, 4*time.Hour, 1)
		return tr, tr.Draw(1)
	}
	dir := os.Getenv("OUTRIDER_TRACES")
	tr := open(b, filepath.Join(dir, name+".csv.gz"), trace.Read)
	if name == "invs15" { // it comes without a workload
		return tr, tr.Draw(1)
	}
	return tr, open(b, filepath.Join(dir, name+".load.csv"), func(in io.Reader) ([]trace.Message, error) { return trace.ReadLoad(in, tr) })
}

func open[T any](b *testing.B, path string, read func(io.Reader) (T, error)) T {
	b.Helper()
	f, err := os.Open(path)
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	v, err := read(f)
	if err != nil {
		b.Fatalf("%s: %v", path, err)
	}
	return v
}

func play(b *testing.B, name string, o Options) {
	tr, load := day(b, name)
	o.TTL, o.Seed = 6*time.Hour, 1
	for b.Loop() {
		r := Play(context.Background(), tr, load, o)
		b.ReportMetric(r.OfOracle*100, "share-%")
		b.ReportMetric(r.OfFlood*100, "bytes-%")
	}
}
